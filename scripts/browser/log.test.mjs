// The log of a running job.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { abort, submit } from "./jobs.mjs";

play("a search is typed while the log grows and the job ends", async (open) => {
  const job = await submit("probe", { seconds: "900" });
  const page = await open({ path: job.path });
  const search = page.getByRole("searchbox", { name: "Search in stdout" });
  const lines = page.locator("#log > li");

  await lines.first().waitFor();
  await search.pressSequentially("waited");
  await lines.nth(await lines.count()).waitFor();
  await page.keyboard.type(" 0");
  await abort(job);
  await lines.first().waitFor({ state: "detached" });
  await page.keyboard.type(" of");
  assert.equal(await search.inputValue(), "waited 0 of", "the search after more lines and the end of the job");

  await page.getByRole("button", { name: "Search the log" }).click();
  await page.getByText("1 line contains “waited 0 of”").waitFor();
});
