// Searching codes and showing more of a result replace only a part of the page.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { run, servers, sunspotsFile } from "./jobs.mjs";

const mark = (page) => page.evaluate(() => (globalThis.notReloaded = true));
const isMarked = (page) => page.evaluate(() => globalThis.notReloaded);

play("the list of codes follows what is typed", async (open) => {
  const page = await open();
  await mark(page);
  const search = page.getByLabel("Search codes");
  const code = (name) => page.locator("#codes").getByRole("link", { name });

  await search.fill("scargle");
  await code("Probe").waitFor({ state: "detached" });
  await code("Lomb–Scargle periodogram").waitFor();
  await page.keyboard.type(" & more"); // the field has kept the focus
  await page.getByText("No code matches “scargle & more”").waitFor();
  await search.fill("");
  await code("Probe").waitFor();
  assert.ok(await isMarked(page), "the search has loaded a new page");
});

play("a table shows more rows in its place", async (open) => {
  const job = await run("periodogram", { series: await sunspotsFile() });
  const page = await open({ path: job.path });
  await mark(page);

  const result = page.locator("#result-cleaned");
  await result.getByRole("link", { name: /^Show/ }).click();
  await result.getByRole("row").nth(200).waitFor();
  assert.ok(await isMarked(page), "the link has loaded a new page");
});

play("a search after the end of the session leads to the login", async (open) => {
  const page = await open({ server: servers.guarded, user: "alice" });
  await page.context().clearCookies();
  await page.getByLabel("Search codes").fill("scargle");
  await page.waitForURL((url) => url.pathname === "/login" && url.searchParams.get("next") === "/?q=scargle");
});
