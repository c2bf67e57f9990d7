// A user stores, renews and removes a credential for an archive.

import assert from "node:assert/strict";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";
import { servers } from "./jobs.mjs";

play("a credential on the account page", async (open) => {
  const page = await open({ server: servers.guarded, user: "bob", path: "/account", bypassCSP: true });
  await page.getByText("Add a credential").click();
  const form = page.locator("#credentials form.new");
  assert.equal(await form.getByLabel("S3 server").isVisible(), false);
  await form.getByLabel("Name", { exact: true }).fill("survey");
  await form.getByLabel("Kind").selectOption("Keys for S3");
  await form.getByLabel("URLs that begin with").fill("s3://survey/" + "long".repeat(30));
  await form.getByLabel("User name or access key").fill("KEY");
  await form.getByLabel("Secret", { exact: true }).fill("never-shown");
  await form.getByLabel("S3 server").fill("https://s3.example.org");
  await form.getByText("The administrators of these sites could read").waitFor();
  await form.getByLabel("observatory").check();
  assert.deepEqual(await violations(page), []);
  await form.getByRole("button", { name: "Store the credential" }).click();
  await page.getByText("The credential survey is stored.").waitFor();
  assert.doesNotMatch(await page.content(), /never-shown/);

  await page.getByText("Renew survey, or change its sites").click();
  await page.setViewportSize({ width: 360, height: 700 });
  assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 360);
  assert.deepEqual(await violations(page), []);
  await page.getByLabel("New secret").fill("another");
  await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Save survey" }).click()]);
  await page.getByText("The credential survey is stored.").waitFor();

  await page.getByText("Remove survey…").click();
  await page.getByRole("button", { name: "Remove survey", exact: true }).click();
  await page.getByText("The credential survey is removed.").waitFor();
});
