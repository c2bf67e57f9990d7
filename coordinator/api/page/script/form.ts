// The form of a code: the request for programs follows the fields, and uploads show their progress.

import { replace } from "./live";
import { fieldsOf, isChanged } from "./typed";
import { checkSize, remindOfUpload, upload } from "./upload";

/** enhanceForm adds what needs a script to the form of a code, if the page has one. */
export function enhanceForm(): void {
  const form = document.querySelector<HTMLFormElement>("form[data-preview]");
  if (!form) return;
  remindOfUpload(form);
  let timer = 0;
  form.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => preview(form), 300);
  });
  form.addEventListener("change", ({ target }) => {
    if (target instanceof HTMLInputElement && target.type === "file") checkSize(target);
  });
  form.addEventListener("submit", (event) => upload(form, event, enhanceForm));
  form.querySelector<HTMLElement>("[autofocus]")?.focus();

  const example = document.querySelector<HTMLFormElement>("#example-form:not([data-sent])");
  example?.addEventListener("submit", () => (example.target = fieldsOf(form).some(isChanged) ? "_blank" : ""));
}

let running: AbortController | undefined;

/** preview replaces the parts of the page that depend on the fields. The server makes them, and creates nothing. */
async function preview(form: HTMLFormElement): Promise<void> {
  const fields = new URLSearchParams();
  for (const [name, value] of new FormData(form)) {
    if (typeof value === "string") fields.append(name, value);
    else if (value.name) fields.append(name + ".file", value.name); // the file itself is not needed
  }
  running?.abort(); // an older answer must not replace a newer one
  running = new AbortController();
  const request = { method: "POST", body: fields, signal: running.signal };
  const html = await fetch(form.dataset.preview!, request)
    .then((answer) => (answer.ok ? answer.text() : ""))
    .catch(() => ""); // the fields still work
  const template = document.createElement("template");
  template.innerHTML = html;
  for (const fresh of [...template.content.children]) {
    const old = document.getElementById(fresh.id);
    if (old && !old.isEqualNode(fresh)) replace(old, fresh); // a button that is being pressed must stay
  }
}
