// Everything that users and jobs write is shown as text, and runs nothing.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { submit, waitFor } from "./jobs.mjs";

const short = `"'><script>alert(1)</script><img src=x onerror=alert(1)>`; // a label has at most 64 characters
const vector = `</title></textarea></option></pre>${short}`;

play("the browser reports a script that a page should not contain", async (open) => {
  const page = await open({ expected: /script-src.*blocked|violates|status of 404/ });
  const reported = page.waitForEvent("console", (m) => m.text().startsWith("content security policy: script-src"));
  await page.evaluate((html) => (document.querySelector("main").innerHTML = html), vector);
  await reported;
});

play("names, parameters, logs and results of a hostile job", async (open) => {
  const input = new File([vector], `"><img src=x onerror=alert(1)>.svg`, { type: "text/html" });
  const fields = { text: vector, input, RUNID: short };
  const jobs = [
    await waitFor(await submit("hostile", fields), "COMPLETED"),
    await waitFor(await submit("hostile", { ...fields, fail: "true" }), "ERROR"),
  ];
  const page = await open({ path: "/", expected: /is sandboxed/ }); // about the script that the test adds to each frame
  await page.getByRole("link", { name: "<script>alert('title')</script>" }).first().waitFor();
  for (const path of [
    "/codes/hostile", `/codes/hostile?from=${jobs[0].id}`, `/codes/hostile?text=${encodeURIComponent(vector)}`,
    "/jobs", `/jobs?search=${encodeURIComponent(vector)}`, `/jobs/confirm?do=delete&job=${jobs[0].id}`,
    ...jobs.flatMap((job) => [job.path, `${job.path}?log=stdout`, `${job.path}?log=stderr&find=%3C`]),
  ]) {
    await page.goto(path);
    const foreign = page.locator("script:not([src]), [onerror], [onload], iframe:not([sandbox='']), a[href^='javascript:']");
    assert.equal(await foreign.count(), 0, `${path} contains HTML of the job`);
    assert.ok(await page.locator("main").isVisible(), `${path} is hidden by a style of the job`);
  }

  // Live: a row and the page of a job change while they are shown.
  await page.goto("/jobs");
  const late = await submit("hostile", fields);
  await page.locator(`#${late.id}`).getByText("Completed").waitFor();
});

play("results that are opened as a page run no script", async (open) => {
  const job = await waitFor(await submit("hostile"), "COMPLETED");
  const text = await (await fetch(job.url)).text();
  const results = [...text.matchAll(/xlink:href="([^"]+)"/g)].map((m) => m[1].replaceAll("&amp;", "&"));
  assert.ok(results.length > 5);

  const page = await open({ expected: /^(?!dialog)/ }); // the browser reports everything that it blocks
  for (const url of results) {
    await page.goto(url).catch((error) => {
      if (!/Download is starting|ERR_ABORTED/.test(error.message)) throw error;
    });
  }
});
