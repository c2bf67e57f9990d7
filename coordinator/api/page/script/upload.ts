// Uploads with progress. Without this script, the browser sends the form itself.

import { size } from "./size";
import { duration } from "./times";

/**
 * upload sends a form with files and shows the progress. If the server refuses a value or only counts, the page
 * gets the form of the answer, and ready is called.
 */
export function upload(form: HTMLFormElement, event: SubmitEvent, ready: () => void): void {
  const body = new FormData(form, event.submitter);
  const files = [...body.values()].filter((value): value is File => value instanceof File && value.size > 0);
  if (!files.length) return;
  event.preventDefault();
  if (form.querySelector(".progress")) return; // it is being sent already
  const tooLarge = form.querySelector<HTMLElement>("input[type=file][aria-invalid=true]");
  if (tooLarge) return tooLarge.focus();

  const status = showProgress(form);

  const request = new XMLHttpRequest();
  const begun = performance.now();
  request.upload.onprogress = (e) => status.update(e.loaded, e.total, (performance.now() - begun) / 1000);
  request.onerror = () => status.fail("The connection failed. Nothing was created. Try again.");
  request.onload = () => {
    const page = new DOMParser().parseFromString(request.responseText, "text/html");
    const main = page.getElementById("main");
    if (main?.querySelector("form[data-preview]")) {
      document.getElementById("main")!.replaceWith(main);
      ready();
    } else if (request.status < 400) {
      location.assign(request.responseURL);
    } else {
      status.fail(main?.querySelector("p")?.textContent || `The server answered with status ${request.status}.`);
    }
  };
  status.cancel.onclick = () => {
    request.abort();
    status.remove();
  };
  request.open("POST", form.action);
  request.setRequestHeader("Accept", "text/html");
  void refusal(form, body).then((message) => {
    if (message) status.fail(message);
    else if (status.cancel.isConnected) request.send(body);
  });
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
    return code === "over-limit" || code === "too-large" ? `Nothing was sent: ${detail}.` : "";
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

  return {
    cancel,
    remove: () => box.remove(),
    update(loaded: number, total: number, seconds: number) {
      bar.max = total;
      bar.value = loaded;
      const left = Math.ceil((seconds / loaded) * (total - loaded));
      const wait = loaded === total ? "checking …" : seconds > 1 ? `${duration(left)} left` : "";
      text.textContent = [`${size(loaded)} of ${size(total)}`, wait].filter(Boolean).join(", ");
    },
    fail(message: string) {
      box.className = "error";
      box.setAttribute("role", "alert");
      box.textContent = message;
    },
  };
}
