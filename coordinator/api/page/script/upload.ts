// Uploads with progress. Without this script, the browser sends the form itself.

import { keepAnswer, noteSending, noteSuccess } from "./drafts";
import { needsPieces, resumableFrom, sendResumably, withUploads } from "./resume";
import { size } from "./size";
import { duration } from "./times";

const unknown = "It is not known whether the job was created. Send the form again without changes: you get only one job.";

/**
 * upload sends a form with files and shows the progress. If the server refuses a value or only counts, the page
 * gets the form of the answer, and ready is called.
 */
export function upload(form: HTMLFormElement, event: SubmitEvent, ready: () => void): void {
  let body = new FormData(form, event.submitter);
  const files = [...body.values()].filter((value): value is File => value instanceof File && value.size > 0);
  if (!files.length) return;
  event.preventDefault();
  if (form.querySelector(".progress")) return; // it is being sent already
  const tooLarge = form.querySelector<HTMLElement>("input[type=file][aria-invalid=true]");
  if (tooLarge) return tooLarge.focus();

  const status = showProgress(form);

  const request = new XMLHttpRequest();
  const cancelled = new AbortController();
  request.upload.onprogress = (e) => status.update("", e.loaded, e.total);
  const fail = (error: Error) => status.fail(`Nothing was created: ${error.message}.`);
  let from = resumableFrom;
  let isSent = false;
  const send = async () => {
    body = await withUploads(body, from, (file, following) => sendFile(form, file, following, status, cancelled.signal));
    if (cancelled.signal.aborted) return;
    request.open("POST", form.action);
    request.setRequestHeader("Accept", "text/html");
    request.send(body);
  };
  const triesPieces = () => {
    if (from === 1 || !needsPieces(request.status, files.reduce((sum, file) => sum + file.size, 0))) return false;
    from = 1;
    send().catch(fail);
    return true;
  };
  request.upload.onload = () => {
    isSent = true;
    noteSending(form);
  };
  request.onerror = () => {
    if (isSent) status.fail("The connection failed. " + unknown);
    else if (!triesPieces()) status.fail("The connection failed before all was sent. Send the form again.");
  };
  request.onload = () => {
    const page = new DOMParser().parseFromString(request.responseText, "text/html");
    const main = page.getElementById("main");
    if (!main && triesPieces()) return;
    if (main?.querySelector("form[data-preview]")) {
      document.getElementById("main")!.replaceWith(main);
      keepAnswer();
      ready();
    } else if (request.status < 400) {
      noteSuccess();
      location.assign(request.responseURL);
    } else {
      const message = page.getElementById("refusal")?.textContent ?? `The server answered with status ${request.status}.`;
      status.fail(request.status >= 500 ? `${message} ${unknown}` : message);
    }
  };
  status.cancel.onclick = () => {
    cancelled.abort();
    request.abort();
    if (isSent) status.fail("All was sent before you cancelled. " + unknown);
    else status.remove();
  };
  refusal(form, body)
    .then((message) => (message ? status.fail(message) : send()))
    .catch(fail);
}

/** sendFile sends a file of a form as a resumable upload, and returns the part with its id. */
async function sendFile(
  form: HTMLFormElement,
  file: File,
  following: number,
  status: ReturnType<typeof showProgress>,
  signal: AbortSignal,
): Promise<File> {
  const progress = (sent: number) => status.update(file.name, sent, file.size);
  rememberUnfinished(form, file.name);
  try {
    const address = form.dataset.check!.replace(/\/check$/, "");
    return await sendResumably(address, file, following, { ...status, signal, progress });
  } finally {
    rememberUnfinished(form, "");
  }
}

/** rememberUnfinished keeps the name of the file that is being sent, for a reload of the page. */
function rememberUnfinished(form: HTMLFormElement, name: string): void {
  try {
    if (name) sessionStorage.setItem(unfinishedKey(form), name);
    else sessionStorage.removeItem(unfinishedKey(form));
  } catch {
    // The browser forbids storage. The upload continues without the reminder, too.
  }
}

const unfinishedKey = (form: HTMLFormElement) => "unfinished upload for " + form.dataset.definition!;

/** remindOfUpload says how to continue an upload that a reload has interrupted. A page cannot open the file itself. */
export function remindOfUpload(form: HTMLFormElement): void {
  try {
    const name = sessionStorage.getItem(unfinishedKey(form));
    if (!name) return;
    const notice = document.createElement("p");
    notice.className = "notice unfinished";
    notice.setAttribute("role", "status");
    notice.textContent = `The upload of ${name} was interrupted. Choose the same file and run the code to continue it.`;
    form.append(notice); // where the progress was, because a reload keeps the position of the page
  } catch {
    // The browser forbids storage.
  }
}

/** refusal returns why the server would refuse large files, for example because of the user's limit, or "". */
async function refusal(form: HTMLFormElement, body: FormData): Promise<string> {
  const files = [...body].flatMap(([input, value]) =>
    value instanceof File && value.size > 0 ? [{ input, name: value.name, size: value.size }] : [],
  );
  if (files.reduce((sum, file) => sum + file.size, 0) < 2 ** 20) return "";
  try {
    const answer = await fetch(form.dataset.check!, {
      method: "POST",
      body: JSON.stringify({ definition: form.dataset.definition, files }),
    });
    if (answer.ok) return "";
    const { code, detail } = (await answer.json()) as { code: string; detail: string };
    return code === "over-limit" || code === "too-large" ? `Nothing was uploaded: ${detail}.` : "";
  } catch {
    return ""; // the server checks the files again when they arrive
  }
}

/** checkSize shows an error next to an input if a chosen file is larger than the input allows. */
export function checkSize(input: HTMLInputElement): void {
  input.parentElement!.querySelector(".too-large")?.remove();
  const max = Number(input.dataset.max ?? Infinity);
  const file = [...(input.files ?? [])].find((file) => file.size > max);
  input.setAttribute("aria-invalid", String(!!file));
  if (!file) return;
  const error = document.createElement("p");
  error.className = "error small too-large";
  error.setAttribute("role", "alert");
  error.textContent = `${file.name} has ${size(file.size)}. At most ${size(max)} are allowed.`;
  input.after(error);
}

/** showProgress adds the progress to the end of the form. */
function showProgress(form: HTMLFormElement) {
  form.querySelector("p[role=alert]")?.remove(); // the error of the last upload
  for (const old of form.querySelectorAll(".unfinished")) old.remove();
  const box = document.createElement("p");
  box.className = "progress actions";
  const bar = document.createElement("progress");
  bar.setAttribute("aria-label", "Upload");
  const text = document.createElement("span");
  text.setAttribute("role", "status");
  text.textContent = "Sending …";
  const cancel = document.createElement("button");
  cancel.type = "button";
  cancel.textContent = "Cancel";
  box.append(bar, text, cancel);
  form.append(box);
  const note = document.createElement("p");
  note.className = "small muted unfinished";
  note.setAttribute("role", "status");
  let start = { name: "", loaded: Infinity, time: 0 }; // the rate is that of the bytes since then
  let amount = "";

  return {
    cancel,
    remove: () => [box, note].forEach((part) => part.remove()),
    update(name: string, loaded: number, total: number) {
      if (name !== start.name || loaded <= start.loaded) start = { name, loaded, time: performance.now() };
      const seconds = (performance.now() - start.time) / 1000;
      bar.max = total;
      bar.value = loaded;
      const left = Math.ceil((seconds / (loaded - start.loaded)) * (total - loaded));
      const wait = loaded === total ? "checking …" : seconds > 1 ? `${duration(left)} left` : "";
      amount = `${name && name + ": "}${size(loaded)} of ${size(total)}`;
      text.textContent = [amount, wait].filter(Boolean).join(", ");
    },
    activity: (what: string) => void (text.textContent = [amount, what + " …"].filter(Boolean).join(", ")),
    note: (message: string) => {
      note.textContent = message;
      box.after(note);
    },
    fail(message: string) {
      box.className = "error";
      box.setAttribute("role", "alert");
      box.textContent = message;
    },
  };
}
