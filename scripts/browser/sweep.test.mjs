// Many jobs from one form: the count before anything starts, and the page of the sweep.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { servers, sunspots } from "./jobs.mjs";

/** varyPeriod fills in the form of the periodogram for two jobs. */
async function varyPeriod(page, name) {
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  const field = page.locator(".field", { has: page.getByLabel("max_period") });
  await field.getByLabel("Vary").check();
  await field.getByLabel("Values", { exact: true }).fill("30 50");
  await page.getByLabel("Name of the sweep").fill(name);
}

play("vary a parameter, and watch the table fill", async (open) => {
  const page = await open({ path: "/codes/periodogram" });
  const name = `periods-${Date.now()}`;
  await varyPeriod(page, name);
  await page.locator("#programs", { hasText: name }).waitFor(); // the last count has arrived
  await page.getByRole("button", { name: "Run 2 jobs" }).click();

  await page.waitForURL(`**/sweeps/${name}`);
  await page.getByText("2 of 2 completed.").waitFor();
  assert.equal(await page.locator("#table img").count(), 2);
  await page.locator("#plot-form [name=y]").selectOption("power");
  await page.locator("figcaption", { hasText: "power" }).waitFor();
});

play("count a sweep without JavaScript", async (open) => {
  const page = await open({ path: "/codes/periodogram", javaScriptEnabled: false });
  await varyPeriod(page, `counted-${Date.now()}`);
  await page.getByLabel("Name of the sweep").press("Enter");
  await page.getByRole("button", { name: "Run 2 jobs" }).waitFor();
  assert.ok(await page.getByRole("radio", { name: /^Keep sunspots\.csv/ }).isChecked(), "the upload was not kept");
});

play("correct a value of a sweep that has stopped", async (open) => {
  const name = `stopped-${Date.now()}`;
  const answer = await fetch(`${servers.open}/api/v1/sweeps`, {
    method: "POST", headers: { "Content-Type": "application/json" },
    body: JSON.stringify({
      name, definition: "probe", values: { fail: ["true"], seconds: ["0"] }, each: [{ name: "text", text: "a,b" }],
      parallel: 1, maxFailures: 1,
    }),
  });
  assert.equal(answer.status, 201, await answer.text());

  const page = await open({ path: `/sweeps/${name}`, expected: /status of 400/ });
  await page.getByRole("link", { name: "Change values…" }).click();
  await page.locator("#field-fail").fill("perhaps");
  await page.getByRole("button", { name: "Retry 1 row" }).click();
  await page.locator("#field-fail[aria-invalid=true]").waitFor();
  await page.locator("#field-fail").fill("false");
  await page.getByRole("button", { name: "Retry 1 row" }).click();
  await page.getByText("2 of 2 completed.").waitFor();
});
