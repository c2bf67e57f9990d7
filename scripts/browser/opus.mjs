// The calls that uwsLib.js and uws_client.js of OPUS make on a portal's page. TestPortalOfOpus starts the servers.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";

const { CONSORT_OPUS: base, CONSORT_PORTAL: listed, CONSORT_UNLISTED: unlisted, CONSORT_BASIC: basic } = process.env;
const expected = /request to another host: http:\/\/127\.0\.0\.1:|status of 4\d\d|favicon/;

/** useOpus runs in the page. Like jQuery, it uses XMLHttpRequest, and finds elements by their prefixes. */
async function useOpus({ base, basic }) {
  const call = (method, url, body) => new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open(method, url);
    request.setRequestHeader("Authorization", basic);
    if (method === "POST") request.setRequestHeader("X-CSRFToken", "");
    request.onload = () => resolve(request);
    request.onerror = () => reject(new Error(`the browser refuses ${method} ${url}`));
    request.send(body);
  });
  const all = (answer, name) => [...answer.responseXML.getElementsByTagName("uws:" + name)];
  const text = (answer, name) => all(answer, name)[0].textContent;
  const list = base + "/rest/Split_Table";

  // The form is made from the description. It sends all its fields, also empty ones.
  const jdl = JSON.parse((await call("GET", base + "/jdl/Split_Table/json")).responseText);
  const form = document.createElement("form");
  const add = (name, value, type = "text") =>
    form.append(Object.assign(document.createElement("input"), { name, type, value }));
  for (const name of jdl.control_parameters_keys) add(name, name === "runId" ? jdl.name : "");
  for (const name of jdl.parameters_keys) add(name, jdl.parameters[name].default);
  for (const name of jdl.used_keys) {
    if (jdl.used[name].url === "file://$ID") add(name, "", "file");
    else add(name, jdl.used[name].default);
  }
  add("control_parameters", "");

  const withoutFile = await call("POST", list, new FormData(form));
  const other = `${list}/${text(withoutFile, "jobId")}`;
  const aborted = await call("POST", other + "/phase", new URLSearchParams({ PHASE: "ABORT" }));

  const fields = new FormData(form);
  fields.set("table", new File(["first\nsecond\n"], "lines.txt"));
  fields.append("PHASE", "RUN");
  let job = await call("POST", list, fields);
  const id = text(job, "jobId");
  while (["QUEUED", "EXECUTING"].includes(text(job, "phase"))) job = await call("GET", `${list}/${id}?WAIT=30`);

  const files = {};
  for (const result of all(await call("GET", `${list}/${id}/results`), "result")) {
    if (result.getAttribute("name")) files[result.id] = (await call("GET", result.getAttribute("xlink:href"))).response;
  }
  const rest = await call("POST", other, new URLSearchParams({ ACTION: "DELETE" }));
  fields.set("t", "10");
  return {
    phases: [text(withoutFile, "phase"), text(aborted, "phase"), (await call("GET", `${list}/${id}/phase`)).response],
    label: text(job, "runId"),
    firstInfo: all(job, "jobInfo")[0].firstElementChild.tagName,
    files,
    isOnlyJob: all(rest, "jobref").map((job) => job.id).join() === id,
    mistake: (await call("POST", list, fields)).status,
  };
}

play("a portal's page runs a code at the old address", async (open) => {
  const page = await open({ server: listed, expected });
  assert.deepEqual(await page.evaluate(useOpus, { base, basic }), {
    phases: ["PENDING", "ABORTED", "COMPLETED"],
    label: "Split_Table",
    firstInfo: "process_id",
    files: { summary: "5800.0 1 full 7\n", part_00: "first\n", part_01: "second\n" },
    isOnlyJob: true,
    mistake: 400,
  });
});

play("a page of an origin that is not listed cannot", async (open) => {
  const page = await open({ server: unlisted, expected: new RegExp(expected.source + "|CORS|ERR_FAILED") });
  await assert.rejects(page.evaluate(useOpus, { base, basic }), /the browser refuses GET/);
});
