// <consort-job id="ID">: the state of a job while it runs, and then its results.

import { button, errorBox, fill, make, sentence } from "./dom";
import { LiveElement } from "./element";
import { parseJSON } from "./json";
import { type CodeInfo, readCodeInfo } from "./codeinfo";
import { endOfJob, type Job, jobPath } from "./results";
import { call, logIn, Problem, server } from "./session";

const finalPhases = ["COMPLETED", "ERROR", "ABORTED", "ARCHIVED"];

/** Browsers open six connections to a server. So only some jobs wait there for a change, and the others poll. */
const maxWaiting = 3;
let waiting = 0;

const pause = () => new Promise((resolve) => setTimeout(resolve, 3000));

export class JobElement extends LiveElement {
  static observedAttributes = ["id"];

  protected logIn(): Promise<string> {
    return logIn([], [this.id]);
  }

  protected async load(signal: AbortSignal): Promise<void> {
    if (!this.id) throw new Error("<consort-job> needs the id of a job in its attribute id");
    let job = await readJob(jobPath(this.id), signal);
    // Somebody can own a job of a code that they may no longer read.
    const codeInfo = await readCodeInfo(`${job.definition}@${job.definitionVersion}`, signal).catch(() => null);
    signal.throwIfAborted();

    const state = make("p", { role: "status" });
    const problem = errorBox();
    const abort = button("Abort", () => call(`${jobPath(job.id)}/abort`, { method: "POST" })
      .catch((error) => fill(problem, sentence(error))));
    const link = make("a", { href: `${server}/jobs/${job.id}`, target: "_blank" }, "Log and details");
    const title = make("p", { className: "consort-title" },
      make("strong", {}, job.runId || codeInfo?.Title || job.definition), " ",
      make("small", {}, new Date(job.created).toLocaleString()));
    fill(this, title, state, problem, make("p", {}, abort, " ", link));

    while (this.#showState(state, job, codeInfo)) {
      job = await this.#next(job, problem, signal);
      signal.throwIfAborted();
    }
    abort.remove();
    this.append(...endOfJob(job, codeInfo, problem, signal));
    this.send("consort-ended", job);
  }

  /** #showState reports whether the job can still change. */
  #showState(state: HTMLElement, job: Job, codeInfo: CodeInfo | null): boolean {
    const reason = job.error?.message || job.reason;
    const text = (codeInfo?.Phases[job.phase] ?? job.phase) + (reason ? `: ${reason}` : "");
    if (state.textContent !== text) fill(state, text); // a screen reader would repeat it
    this.dataset.phase = job.phase;
    return !finalPhases.includes(job.phase);
  }

  /** #next returns the job after a change or a while. It outlasts a restart of the server. */
  async #next(job: Job, problem: HTMLElement, signal: AbortSignal): Promise<Job> {
    const retrying = "There is no connection to the server. The job continues, and this page keeps trying to connect.";
    try {
      const next = await readChange(job, signal);
      if (problem.textContent === retrying) fill(problem);
      return next;
    } catch (error) {
      if (signal.aborted || error instanceof Problem && error.status >= 400 && error.status < 429) throw error;
      if (problem.textContent !== retrying) fill(problem, retrying);
      await pause();
      return job;
    }
  }
}

async function readJob(path: string, signal: AbortSignal): Promise<Job> {
  return parseJSON(await (await call(path, { signal })).text()) as Job;
}

async function readChange(job: Job, signal: AbortSignal): Promise<Job> {
  if (waiting >= maxWaiting) {
    await pause();
    return readJob(jobPath(job.id), signal);
  }
  waiting++;
  try {
    return await readJob(`${jobPath(job.id)}?wait=20&version=${job.version}`, signal);
  } finally {
    waiting--;
  }
}
