// What a job shows when it has ended.

import { size } from "../script/size";
import { button, fill, make, sentence } from "./dom";
import type { CodeInfo } from "./codeinfo";
import { call } from "./session";

/** Job has the fields of userapi.Job that the elements use. */
export interface Job {
  id: string;
  definition: string;
  definitionVersion: string;
  runId?: string;
  phase: string;
  version: number;
  created: string;
  reason?: string;
  error?: { message: string };
  notes?: string[];
  incomplete?: boolean;
  values?: { name: string; value: unknown; unit?: string }[];
  results: Result[];
  attempts: { logs?: { name: string; size: number }[] }[];
}

interface Result { id: string; fileName?: string; contentType?: string; size: number; collection?: boolean }

export const jobPath = (id: string): string => `/api/v1/jobs/${encodeURIComponent(id)}`;

const resultPath = (job: Job, result: Result) =>
  `${jobPath(job.id)}/results/${encodeURIComponent(result.id)}${result.collection ? "/tar" : ""}`;

/** Greatest sizes in bytes of what is shown in the page. */
const maxPicture = 5e6, maxText = 1e4, maxLog = 2000;

/** endOfJob returns notes, values, results, and the log of a failure. Errors of downloads go to problem. */
export function endOfJob(job: Job, codeInfo: CodeInfo | null, problem: HTMLElement, signal: AbortSignal): HTMLElement[] {
  const failed = (error: unknown) => signal.aborted || fill(problem, sentence(error));
  const parts: HTMLElement[] = (job.notes ?? []).map((note) => make("p", {}, sentence(note)));
  const logSize = job.attempts.at(-1)?.logs?.find((log) => log.name === "stderr")?.size;
  if (job.phase === "ERROR" && logSize) {
    const log = make("pre", { className: "consort-log" });
    call(`${jobPath(job.id)}/logs/stderr?offset=${Math.max(0, logSize - maxLog)}`, { signal })
      .then(async (answer) => fill(log, logSize > maxLog && "…", await answer.text())).catch(failed);
    parts.push(log);
  }
  if (job.values?.length) parts.push(valueTable(job));
  if (job.phase === "ARCHIVED" || job.results.length === 0) return parts;

  if (job.incomplete) parts.push(make("p", {}, "These results are incomplete."));
  const items = job.results.map((result) => {
    const declared = codeInfo?.Results?.find((r) => r.Name === result.id);
    const item = make("li", {}, downloadButton(job, result, failed), " ", declared?.About, " ",
      make("small", {}, size(result.size)));
    if (declared?.Shown) {
      preview(job, result, declared.About || declared.Title, signal).then((shown) => item.append(shown)).catch(failed);
    }
    return item;
  });
  return [...parts, make("ul", { className: "consort-results", ariaLabel: "Results" }, ...items)];
}

function valueTable({ values = [] }: Job): HTMLElement {
  const rows = values.map(({ name, value, unit }) =>
    make("tr", {}, make("th", { scope: "row" }, name), make("td", {}, `${value ?? "–"} ${unit ?? ""}`.trim())));
  return make("table", { className: "consort-values", ariaLabel: "Values" }, make("tbody", {}, ...rows));
}

/** downloadButton returns a button, because a link could only carry the token in its address. */
function downloadButton(job: Job, result: Result, failed: (error: unknown) => void): HTMLElement {
  const name = result.collection ? `${result.id}.tar` : result.fileName || result.id;
  const element = button(`Download ${name}`, async () => {
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    fill(element, `Downloading ${name} …`);
    try {
      const data = await (await call(resultPath(job, result))).blob();
      // The address of a blob has the origin of the page. With its own type, a result could run a script there.
      const href = URL.createObjectURL(data.slice(0, data.size, "application/octet-stream"));
      make("a", { href, download: name }).click();
      setTimeout(() => URL.revokeObjectURL(href), 60_000);
    } catch (error) {
      failed(error);
    }
    element.ariaBusy = null;
    fill(element, `Download ${name}`);
  });
  return element;
}

/** preview returns a result as a picture or a text, or "" if it is neither, or too large. */
async function preview(job: Job, result: Result, alt: string, signal: AbortSignal): Promise<HTMLElement | string> {
  const type = result.collection ? "" : (result.contentType ?? "");
  if (type.startsWith("text/plain") && result.size <= maxText) {
    return make("pre", {}, await (await call(resultPath(job, result), { signal })).text());
  }
  if (!/^image\/(png|jpeg|gif|webp|svg\+xml)\b/.test(type) || result.size > maxPicture) return "";
  const data = await (await call(resultPath(job, result), { signal })).blob();
  const reader = new FileReader();
  reader.readAsDataURL(data); // not the address of a blob: see downloadButton
  await new Promise((resolve) => (reader.onloadend = resolve));
  return make("img", { src: reader.result as string, alt });
}
