// A user watches an emcee fit. TestWatchLongFit starts the servers and the job.

import assert from "node:assert/strict";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";

const { CONSORT_SERVER: server, CONSORT_JOB: job } = process.env;

/** pixels runs in the page. It returns the drawn trace plot, as soon as that differs from an earlier one. */
function pixels(earlier) {
  const image = document.querySelector("#watched img");
  if (!image?.complete || image.naturalWidth !== 600) return "";
  const canvas = Object.assign(document.createElement("canvas"), { width: 600, height: 300 });
  canvas.getContext("2d").drawImage(image, 0, 0);
  return canvas.toDataURL() === earlier ? "" : canvas.toDataURL();
}

play("the trace plot changes while the page is open", async (open) => {
  const page = await open({ server, path: `/jobs/${job}`, user: "operator" });
  page.setDefaultTimeout(240_000);
  const first = await page.waitForFunction(pixels, "", { polling: 500 });
  await page.waitForFunction(pixels, await first.jsonValue(), { polling: 500 });

  const watched = page.locator("#watched");
  await watched.getByText(/MiB of 400 MiB now/).waitFor();
  await watched.getByText(/of 1 core busy/).waitFor();
  await watched.getByRole("link", { name: "chain.h5" }).waitFor();
  assert.deepEqual(await violations(page), []);
});
