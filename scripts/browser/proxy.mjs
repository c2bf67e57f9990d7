// A proxy that refuses PATCH, the first form, and the first piece that is sent by POST.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { servers, tokens } from "./jobs.mjs";

/** sendThroughStrictProxy runs the form of probe with a file, and checks the job's input. */
export async function sendThroughStrictProxy(page, refuse) {
  const buffer = randomBytes(600_000);
  const tooLarge = new Set(["multipart/form-data", "application/offset+octet-stream"]);
  await page.route(`${servers.guarded}/**`, (route) => {
    const request = route.request();
    if (request.method() === "PATCH") return refuse(route, 405);
    const isRefused = request.resourceType() === "xhr" && tooLarge.delete(request.headers()["content-type"]?.split(";")[0]);
    return isRefused ? refuse(route, 413) : route.continue();
  });
  await page.getByLabel("File to upload").setInputFiles({ name: "cube.fits", mimeType: "application/fits", buffer });
  const [created] = await Promise.all([
    page.waitForResponse((answer) => /\/jobs\/j/.test(answer.headers().location ?? "")),
    page.getByRole("button", { name: "Run probe", exact: true }).click(),
  ]);

  const address = servers.guarded + "/api/v1" + created.headers().location.match(/\/jobs\/j\w+/)[0];
  const job = await (await fetch(address, { headers: { Authorization: "Bearer " + tokens.alice } })).json();
  assert.equal(job.inputs[0].sha256, createHash("sha256").update(buffer).digest("hex"));
  assert.equal(tooLarge.size, 0, "the file was not sent in pieces");
}
