// The form sends a large file as a resumable upload.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { play } from "./browser.mjs";
import { servers, tokens } from "./jobs.mjs";
import { sendThroughStrictProxy } from "./proxy.mjs";

play("an upload continues after a lost connection and a reload", async (open) => {
  const folder = await mkdtemp(join(tmpdir(), "consort-cube-"));
  const [file, data] = [join(folder, "Mü 31.fits"), randomBytes(33 * 2 ** 20 + 59)];
  await writeFile(file, data);
  const page = await open({ server: servers.guarded, user: "alice", path: "/codes/probe", expected: /ERR_FAILED/ });
  const run = async () => {
    await page.getByLabel("Upload a file").check();
    await page.getByLabel("File to upload").setInputFiles(file);
    await page.getByRole("button", { name: "Run probe" }).click();
  };

  try {
    const offsets = [];
    page.on("request", (r) => r.method() === "PATCH" && offsets.push(Number(r.headers()["upload-offset"])));
    await page.route("**/api/v1/uploads/*", (route) =>
      Number(route.request().headers()["upload-offset"]) > 0 ? route.abort() : route.continue(),
    );
    await run();
    await page.getByText("the connection failed; trying again").waitFor();
    assert.ok((await page.getByRole("progressbar").evaluate((bar) => bar.value)) > 0, "the bar shows no progress");

    await page.reload();
    await page.getByText("The upload of Mü 31.fits was interrupted").waitFor();
    await page.unrouteAll();
    await run();
    await page.waitForURL(/\/jobs\/j/);
    assert.equal(offsets.filter((offset) => offset === 0).length, 1, `the pieces began at ${offsets}`);

    const address = page.url().replace("/jobs/", "/api/v1/jobs/");
    const job = await (await fetch(address, { headers: { Authorization: "Bearer " + tokens.alice } })).json();
    assert.equal(job.inputs[0].fileName, "Mü 31.fits");
    assert.equal(job.inputs[0].sha256, createHash("sha256").update(data).digest("hex"));
  } finally {
    await rm(folder, { recursive: true });
  }
});

play("the account page deletes an unfinished upload", async (open) => {
  const headers = { Authorization: "Bearer " + tokens.alice };
  const begun = await fetch(servers.guarded + "/api/v1/uploads", {
    method: "POST",
    headers: { ...headers, "Upload-Length": "5000", "Upload-Metadata": "filename " + btoa("<b>left.fits") },
  });
  const page = await open({ server: servers.guarded, user: "alice", path: "/account" });
  const row = page.getByRole("row").filter({ hasText: "<b>left.fits" });
  await row.getByText("Delete…").click();
  await row.getByRole("button", { name: "Delete" }).click();
  await row.waitFor({ state: "detached" });
  assert.equal((await fetch(begun.headers.get("Location"), { headers })).status, 404);
});

play("the form passes a proxy that refuses PATCH and large requests", async (open) => {
  const page = await open({ server: servers.guarded, user: "alice", path: "/codes/probe", expected: /status of 4/ });
  await page.getByLabel("Upload a file").check();
  await sendThroughStrictProxy(page, (route, status) => route.fulfill({ status, body: "<html>no</html>" }));
});
