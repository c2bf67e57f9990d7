// Starts jobs as a program does, so that pages have something to show.

import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

/** The servers of the tests. Everybody can use "open". "guarded" needs the token of alice or bob. */
export const servers = { open: process.env.CONSORT_OPEN, guarded: process.env.CONSORT_GUARDED };
export const tokens = JSON.parse(process.env.CONSORT_TOKENS ?? "{}");

/** Longest time in ms for one step. It is long, because a slow machine is no error. */
export const stepLimit = 60_000;

/** A series with a period of 11 years. */
export const sunspots = fileURLToPath(new URL("../../examples/periodogram/sunspots.csv", import.meta.url));

/** sunspotsFile returns the series as an upload. */
export const sunspotsFile = async () => new File([await readFile(sunspots)], "sunspots.csv", { type: "text/csv" });

/** headersOf returns what a program sends to be a user. */
const headersOf = (user) => (user ? { Authorization: `Bearer ${tokens[user]}` } : {});

/**
 * submit starts a job as a program does. fields are the fields of the form; a File is an upload. It returns the id, the
 * path of the page, and what waitFor needs.
 */
export async function submit(code, fields = {}, { server = servers.open, user } = {}) {
  const body = new FormData();
  for (const [name, value] of Object.entries({ PHASE: "RUN", ...fields })) {
    if (value !== undefined) body.append(name, value);
  }
  const answer = await fetch(`${server}/rest/${code}`, {
    method: "POST", headers: headersOf(user), body, redirect: "manual",
  });
  if (answer.status !== 303) throw new Error(`submit ${code}: ${answer.status} ${await answer.text()}`);
  const url = answer.headers.get("location");
  const id = url.split("/").at(-1);
  return { id, url, user, path: `/jobs/${id}` };
}

/** waitFor waits until a job is in a phase. */
export async function waitFor(job, wanted) {
  const deadline = Date.now() + stepLimit;
  for (;;) {
    const answer = await fetch(`${job.url}?WAIT=10`, { headers: headersOf(job.user) });
    const phase = /<uws:phase>(\w+)</.exec(await answer.text())?.[1];
    if (phase === wanted) return job;
    if (["COMPLETED", "ERROR", "ABORTED"].includes(phase) || Date.now() > deadline) {
      throw new Error(`job ${job.id} is ${phase}, not ${wanted}`);
    }
  }
}

/** run runs a job until it is completed. */
export const run = async (...job) => waitFor(await submit(...job), "COMPLETED");

/** abort ends a job that runs or waits. Otherwise its processes would outlive the test. */
export async function abort(job) {
  const body = new URLSearchParams({ PHASE: "ABORT" });
  await fetch(`${job.url}/phase`, { method: "POST", headers: headersOf(job.user), body, redirect: "manual" });
  return waitFor(job, "ABORTED");
}

/** runSweep runs a sweep until it has ended, and returns it. request is the body of POST /api/v1/sweeps. */
export async function runSweep(request, { server = servers.open, user } = {}) {
  const api = `${server}/api/v1/sweeps`;
  const headers = { "Content-Type": "application/json", ...headersOf(user) };
  const answer = await fetch(api, { method: "POST", headers, body: JSON.stringify(request) });
  if (!answer.ok) throw new Error(`submit ${request.name}: ${answer.status} ${await answer.text()}`);
  let { sweep } = await answer.json();
  for (const deadline = Date.now() + sweep.counts.rows * stepLimit; !sweep.ended; ) {
    if (Date.now() > deadline) throw new Error(`sweep ${sweep.name} has not ended: ${JSON.stringify(sweep.counts)}`);
    sweep = await (await fetch(`${api}/${sweep.id}?version=${sweep.version}&wait=10`, { headers })).json();
  }
  return sweep;
}
