// Links and search fields with data-part="ID" replace only the element with that id, not the whole page.

import { replace } from "./live";

/** How long a search waits for the next key, in milliseconds. */
const typingPause = 200;

/** The last request for each element. The answer to an earlier request must not replace a newer answer. */
const requests = new Map<string, AbortController>();

/** loadParts listens on the document, because live updates replace links. */
export function loadParts(): void {
  document.addEventListener("click", (event) => {
    const link = event.target instanceof Element ? event.target.closest<HTMLAnchorElement>("a[data-part]") : null;
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    void load(link.dataset.part ?? "", link.href);
  });

  for (const field of document.querySelectorAll<HTMLInputElement>("input[data-part]")) {
    let timer: ReturnType<typeof setTimeout> | undefined;
    field.addEventListener("input", () => {
      const address = new URL(field.form?.action ?? location.href);
      address.searchParams.set(field.name, field.value);
      clearTimeout(timer);
      timer = setTimeout(() => void load(field.dataset.part ?? "", address.href), typingPause);
    });
  }
}

/** load replaces an element. If that fails, it opens the address as a page, which shows the error or the login. */
async function load(id: string, address: string): Promise<void> {
  const request = new AbortController();
  requests.get(id)?.abort();
  requests.set(id, request);

  const fresh = await fetchElement(id, address, request.signal).catch(() => null);
  if (request.signal.aborted) return;
  const old = document.getElementById(id);
  if (old && fresh) replace(old, fresh);
  else location.assign(address);
}

/** fetchElement finds an element in an answer. The server may send the whole page, or only the element. */
export async function fetchElement(id: string, address: string, signal: AbortSignal): Promise<Element | null> {
  // See page.WantsPart. Without Accept, an ended session would get the status 401, and the browser's password dialog.
  const answer = await fetch(address, { headers: { "HX-Request": "true", Accept: "text/html" }, signal });
  const template = document.createElement("template");
  template.innerHTML = await answer.text();
  return answer.ok ? template.content.getElementById(id) : null;
}
