// An author publishes a code, corrects it and withdraws it.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { play } from "./browser.mjs";

const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

async function edit(page, file, from, to) {
  const field = page.getByRole("textbox", { name: file, exact: true });
  await field.fill((await field.inputValue()).replace(from, to));
}

play("begin with the example, publish it, correct it and withdraw it", async (open) => {
  const page = await open({ javaScriptEnabled: false, expected: /status of 409/ });
  await page.getByRole("link", { name: "Publish", exact: true }).click();
  await page.getByLabel("Name").fill("my-plot");
  await press(page, "Begin");
  await press(page, "Publish");
  await page.getByRole("heading", { name: "my-plot 1.0.0" }).waitFor();

  await edit(page, "plot.py", 'ylabel("flux")', 'ylabel("flux (Jy)")');
  await press(page, "Check");
  await page.getByRole("alert").getByText("these files have changed: plot.py;").waitFor();
  assert.deepEqual(await page.locator("ins").allTextContents(), ["+++ new/plot.py\n", '+plt.ylabel("flux (Jy)")\n']);
  await edit(page, "definition.toml", "1.0.0", "1.0.1");
  await press(page, "Publish");
  await page.getByRole("heading", { name: "my-plot 1.0.1" }).waitFor();

  await page.getByLabel("Reason").fill("only a test");
  await page.getByLabel("All versions").check();
  await press(page, "Withdraw");
  await page.getByText("my-plot 1.0.1 is withdrawn: only a test").waitFor();
});

play("upload a folder and try it as a draft", async (open) => {
  const folder = await mkdtemp(join(tmpdir(), "consort-code-"));
  await mkdir(join(folder, "bin"));
  await writeFile(join(folder, "bin", "run.sh"), "#!/bin/sh\necho greetings from a draft >out.txt\n");
  await writeFile(join(folder, "definition.toml"), `format = 1
name = "greet"
version = "1"
title = "Greet"
files = ["bin/run.sh"]
run.script = "bin/run.sh"
output = [{ name = "out", main = true, file = "out.txt", content_type = "text/plain" }]`);

  const page = await open({ path: "/publish" });
  await page.getByLabel("Folder").setInputFiles(folder);
  await press(page, "Try as a draft");
  await press(page, "Run greet");
  await page.getByText("greetings from a draft").waitFor();
  await rm(folder, { recursive: true });
});
