// Aborting and deleting several jobs at once.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { run, submit, waitFor } from "./jobs.mjs";

const rowOf = (page, job) => page.locator(`#${job.id}`);
const choose = (page, job) => rowOf(page, job).getByRole("checkbox").check();
const named = (page, label) => page.getByRole("main").getByRole("link", { name: label, exact: true });

play("delete two jobs of a list, and only these", async (open) => {
  const [first, second, kept] = await Promise.all(
    ["first", "second", "kept"].map((name) => run("probe", { RUNID: `selection ${name}` })));
  const page = await open({ path: "/jobs?search=selection" });
  await choose(page, first);
  await choose(page, second);
  await page.getByRole("button", { name: "Delete…" }).click();

  await page.getByRole("heading", { name: "Delete 2 jobs?" }).waitFor();
  const shown = () => page.locator("input[name=job]").evaluateAll((all) => all.map((e) => e.value).sort());
  assert.deepEqual(await shown(), [first.id, second.id].sort());

  // A new job, a reload, and the way back and forth must not change what will be deleted.
  const late = await run("probe", { RUNID: "selection late" });
  await page.reload();
  assert.deepEqual(await shown(), [first.id, second.id].sort());
  await page.goBack();
  await rowOf(page, late).waitFor();
  await page.goForward();
  assert.deepEqual(await shown(), [first.id, second.id].sort());
  await page.getByRole("button", { name: "Delete 2 jobs" }).click();

  await page.waitForURL("**/jobs");
  await page.goto("/jobs?search=selection");
  await rowOf(page, kept).waitFor();
  await rowOf(page, late).waitFor();
  assert.equal(await rowOf(page, first).or(rowOf(page, second)).count(), 0);
});

play("abort a job of the list, which shows it without a reload", async (open) => {
  const job = await submit("probe", { seconds: "600", RUNID: "to abort" });
  await waitFor(job, "EXECUTING");
  const list = await open({ path: "/jobs" });
  await rowOf(list, job).getByText("Running").waitFor();

  const page = await open({ path: "/jobs" });
  await choose(page, job);
  await page.getByRole("button", { name: "Abort…" }).click();
  await named(page, "to abort").waitFor();
  await page.getByRole("button", { name: "Abort 1 job" }).click();
  await page.waitForURL("**/jobs**");
  await rowOf(list, job).getByText("Aborted", { exact: true }).waitFor();
});
