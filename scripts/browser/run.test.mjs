// The way of an astronomer: find a code, run it, see the results and where they come from.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { run, submit, sunspots, waitFor } from "./jobs.mjs";

/** seePlot checks that the results of a periodogram are there: a picture that was loaded, and a table. */
async function seePlot(page) {
  await page.getByText("Completed").first().waitFor();
  const plot = page.locator("#results img");
  await plot.scrollIntoViewIfNeeded();
  await plot.evaluate((img) => img.decode()); // fails if the picture has an error
  await page.getByRole("cell", { name: "0.0840531" }).waitFor();
  await page.getByText("best period 10.999 yr").first().waitFor();
}

play("from the first page to the plot of the periodogram", async (open) => {
  const page = await open();
  await page.getByRole("link", { name: "Lomb–Scargle periodogram" }).click();
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  await page.getByLabel("Label").fill("Sunspots");
  await page.getByRole("button", { name: "Run periodogram" }).click();

  await page.waitForURL("**/jobs/j*");
  await page.evaluate(() => (window.notReloaded = true));
  await seePlot(page);
  assert.ok(await page.evaluate(() => window.notReloaded), "the page was reloaded to show the results");

  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Download all" }).click();
  assert.match((await download).suggestedFilename(), /\.zip$/);

  // A second job uses a result of the first. Its provenance leads back.
  const first = page.url();
  await page.getByRole("link", { name: "Codes" }).click();
  await page.getByRole("link", { name: "Phase folding" }).click();
  await page.getByRole("radio", { name: "Result of an earlier job" }).check();
  await page.getByLabel("Result of an earlier job", { exact: true }).and(page.locator("select"))
    .selectOption(`consort:${first.split("/").at(-1)}/cleaned`);
  await page.getByLabel(/^period\b/).fill("10.999");
  await page.getByRole("button", { name: "Run fold" }).click();
  await page.waitForURL((url) => /\/jobs\/j/.test(url) && url.href !== first);
  await page.getByText("Completed").first().waitFor();
  const provenance = page.getByRole("figure", { name: "Provenance" });
  await provenance.getByRole("link", { name: /^periodogram/ }).click();
  await page.waitForURL(first);
  await provenance.locator("text", { hasText: "sunspots.csv" }).waitFor();
});

play("run a code without JavaScript", async (open) => {
  const page = await open({ javaScriptEnabled: false, expected: /status of 422/ });
  await page.getByRole("link", { name: "Lomb–Scargle periodogram" }).click();
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  await page.getByLabel("max_period").fill("-5");
  await page.getByRole("button", { name: "Run periodogram" }).click();

  // The error is next to the field, and the upload is kept.
  await page.getByRole("alert").getByRole("link", { name: "max_period" }).click();
  await page.getByLabel("max_period").fill("50");
  await page.getByText("sunspots.csv").first().waitFor();
  await page.getByRole("button", { name: "Run periodogram" }).click();

  await page.waitForURL("**/jobs/j*");
  const id = page.url().split("/").at(-1);
  await waitFor({ id, url: new URL(`/rest/periodogram/${id}`, page.url()) }, "COMPLETED");
  await page.reload();
  await page.getByRole("cell", { name: "0.0840531" }).or(page.getByText("best period 10.999 yr")).first().waitFor();
  await page.getByRole("link", { name: "Jobs", exact: true }).click();
  await page.locator(`#${id}`).getByText("Completed").waitFor();
});

play("run a code with the keyboard only", async (open) => {
  const page = await open();
  /** tabTo presses Tab until an element has the focus. */
  const tabTo = async (element) => {
    for (let i = 0; i < 60; i++) {
      await page.keyboard.press("Tab");
      if (await element.evaluate((e) => e === document.activeElement)) return;
    }
    assert.fail(`Tab does not reach ${element}`);
  };

  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter"); // "Skip to content"
  await tabTo(page.getByRole("link", { name: "Probe", exact: true }));
  await page.keyboard.press("Enter");
  await page.waitForURL("**/codes/probe");
  await tabTo(page.getByLabel("text", { exact: true }));
  await page.keyboard.type("typed");
  await tabTo(page.getByRole("button", { name: "Run probe" }));
  await page.keyboard.press("Enter");
  await page.waitForURL("**/jobs/j*");
  await page.getByText("Completed").first().waitFor();
  await page.getByText("typed").first().waitFor();
});

play("a failed job shows the reason first, and runs again with changes", async (open) => {
  const series = new File(["t,x\n1700,5\n1701,eleven\n"], "bad.csv");
  const failed = await waitFor(await submit("periodogram", { series, max_period: "70", RUNID: "bad" }), "ERROR");
  const page = await open({ path: failed.path });
  const reason = "line 3 of the series is not two numbers";
  const first = await page.getByRole("heading", { level: 2 }).first().textContent();
  assert.ok(first.includes(reason), `the first heading is ${first}`);
  await page.getByRole("list", { name: "Last lines of stderr" }).getByText(reason).waitFor();

  await page.getByRole("link", { name: "Run again with changes" }).click();
  assert.equal(await page.getByLabel("max_period").inputValue(), "70");
  await page.getByLabel("max_period").fill("80");
  await page.getByRole("radio", { name: "Upload a file" }).check();
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  await page.getByRole("button", { name: "Run periodogram" }).click();
  await page.waitForURL((url) => /\/jobs\/j/.test(url) && !url.href.includes(failed.id));
  await page.getByText("Completed").first().waitFor();
  await page.getByRole("definition").filter({ hasText: /^\s*80\b/ }).waitFor();
});

play("run again with changes keeps the input, and marks what was changed", async (open) => {
  const job = await run("probe", { text: "before", input: new File(["42"], "answer.txt") });
  const page = await open({ path: job.path });
  await page.getByRole("link", { name: "Run again with changes" }).click();
  await page.getByRole("radio", { name: /Keep answer.txt/ }).waitFor();
  await page.goto(`${page.url()}&text=after`);
  await page.getByText("was before").waitFor();
  await page.getByRole("button", { name: "Run probe" }).click();
  await page.waitForURL((url) => /\/jobs\/j/.test(url) && !url.href.includes(job.id));
  await page.getByText("after").first().waitFor();
  await page.locator("#results").getByText("42").waitFor();
});

play("abort a running job", async (open) => {
  const job = await waitFor(await submit("probe", { seconds: "600" }), "EXECUTING");
  const page = await open({ path: job.path });
  await page.getByRole("button", { name: "Abort…" }).click();
  await page.getByRole("button", { name: "Abort 1 job" }).click();
  await page.waitForURL(`**${job.path}`);
  await page.getByText("Aborted").first().waitFor();
  await waitFor(job, "ABORTED");
});

play("a wide table has a mark where it continues", async (open) => {
  const row = Array(8).fill("1.0122748792299594e-12").join(",");
  const series = new File([`a,b,c,d,e,f,g,h\n${row}\n`], "wide.csv");
  const job = await submit("periodogram", { series, PHASE: undefined }); // without results, the page shows the input
  const page = await open({ path: job.path, viewport: { width: 1280, height: 900 } });
  const table = page.getByRole("group", { name: "First rows" });
  await table.scrollIntoViewIfNeeded();

  // The mark belongs to the row. At the end of the table, the last cell covers it.
  const atRightEdge = (scroll) => table.evaluate((box, left) => {
    box.scrollLeft = left;
    const line = box.querySelector("tbody tr").getBoundingClientRect();
    return document.elementFromPoint(box.getBoundingClientRect().right - 10, line.top + line.height / 2).tagName;
  }, scroll);
  assert.equal(await atRightEdge(0), "TR", "the mark must hide the cell that the edge cuts");
  assert.equal(await atRightEdge(10_000), "TD", "the end of the table must have no mark");
});

/** onFirstScreen checks that an element can be seen without scrolling: all of it, or its first 150 pixels. */
async function onFirstScreen(element, what) {
  const { y, height } = await element.boundingBox();
  assert.ok(y + Math.min(height, 150) <= 800, `${what} begins at ${y} pixels`);
}

play("each example gives its result with one click, on the first screen", async (open) => {
  const page = await open({ viewport: { width: 1280, height: 800 } });
  for (const code of ["periodogram", "fold", "probe", "many"]) {
    await page.goto(`/codes/${code}`);
    await onFirstScreen(page.getByRole("button", { name: `Run ${code}` }), `Run ${code}`);
    await page.getByRole("button", { name: "Try the example" }).click();
    await page.locator("#head [data-phase=COMPLETED]").waitFor();
    await onFirstScreen(page.locator("#results :is(pre, img, table)").first(), `the result of ${code}`);
  }
});
