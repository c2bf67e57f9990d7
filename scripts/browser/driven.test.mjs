// A code that is driven by a file, and results that are read in the page.

import assert from "node:assert/strict";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";
import { servers, submit, tokens } from "./jobs.mjs";

/** blocked matches what the browser says about a frame without scripts and requests. */
const blocked = /sandbox|from-the-report/;

const hasLoaded = (image) => image.evaluate((img) => img.decode().then(() => true));

play("a user edits the example, corrects a mistake, and reads the report", async (open) => {
  const page = await open({ path: "/codes/driven", expected: blocked });
  const text = page.getByLabel("Text of model");
  await text.fill("name: quasar\nindex: steep\n");
  await page.getByText("Line 2: index: must be of type number, not string.").waitFor();
  assert.deepEqual(await violations(page), []);

  await page.getByRole("button", { name: "Restore the example" }).click();
  await page.getByText("Valid.").waitFor();
  assert.equal(await text.inputValue(), "name: blazar\nindex: 2.6\n");
  await text.fill("name: quasar\nindex: 2.6\n");
  await page.getByText("You changed line 1.").waitFor();

  const answered = [];
  page.context().on("response", (answer) => answered.push(answer.url()));
  await page.getByRole("button", { name: "Run driven" }).click();
  await page.locator("#result-report iframe").scrollIntoViewIfNeeded();
  const report = page.frameLocator("#result-report iframe");
  await report.getByText("name: quasar").waitFor();
  await report.getByRole("heading", { name: "Report" }).waitFor();
  assert.equal(await report.locator("h1").evaluate((h) => getComputedStyle(h).color), "rgb(0, 128, 0)");
  assert.equal(await report.getByAltText("circle").evaluate((img) => img.naturalWidth), 80);

  const pictures = page.locator(".gallery img, .spectrum");
  assert.equal(await pictures.count(), 4);
  for (const picture of await pictures.all()) {
    await picture.scrollIntoViewIfNeeded();
    assert.ok(await hasLoaded(picture));
  }
  assert.deepEqual(answered.filter((url) => url.includes("from-the-report")), []);
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "a phone scrolls sideways");

  await page.getByRole("link", { name: "Run again with changes" }).click();
  assert.equal(await text.inputValue(), "name: quasar\nindex: 2.6\n");
});

play("Try the example starts a job without JavaScript", async (open) => {
  const page = await open({ path: "/codes/driven", javaScriptEnabled: false, expected: blocked });
  await page.getByRole("button", { name: "Try the example" }).click();
  await page.getByRole("heading", { name: "Example", exact: true }).waitFor();
  await page.getByRole("link", { name: "example.yaml" }).first().waitFor();
});

play("the frame shows a document of a user who is logged in", async (open) => {
  const input = new File(["<h1>Only for alice</h1>"], "report.html", { type: "text/html" });
  const job = await submit("probe", { input, PHASE: undefined }, { server: servers.guarded, user: "alice" });
  const page = await open({ server: servers.guarded, user: "alice", path: job.path, expected: blocked });
  await page.frameLocator("iframe").getByText("Only for alice").waitFor();

  const headers = { Authorization: `Bearer ${tokens.alice}` }; // other plays count her jobs
  assert.equal((await fetch(job.url, { method: "DELETE", headers, redirect: "manual" })).status, 303);
});
