// The window in which a user lets the page of a portal run codes.

/**
 * answerPortal gives the token to the page that has opened this window. The browser delivers the message only if that
 * page has the origin to which the user has agreed.
 */
export function answerPortal(): void {
  const box = document.querySelector<HTMLElement>("[data-portal]");
  if (!box) return;
  const { portal, token } = box.dataset;
  const opener = window.opener as Window | null;
  if (!opener) {
    box.hidden = true;
    document.getElementById("no-portal")!.hidden = false;
    return;
  }
  box.querySelector("[data-cancel]")?.addEventListener("click", () => close());
  if (!token) return;
  opener.postMessage({ consort: JSON.parse(token) }, portal!); // the portal then closes this window
  delete box.dataset.token;
}
