// What both elements share.

import { button, errorBox, fill, make, sentence } from "./dom";
import { addLayout } from "./layout";
import { loginEvent, Problem } from "./session";

/** LiveElement loads its content while it is in the page, and again after a login or a change of its attributes. */
export abstract class LiveElement extends HTMLElement {
  #loading: AbortController | null = null;

  /** load shows the content. It must not change the element after the signal was aborted. */
  protected abstract load(signal: AbortSignal): Promise<void>;

  /** logIn asks for a token with which the element can load. */
  protected abstract logIn(): Promise<string>;

  connectedCallback(): void {
    addLayout(this);
    this.#reload();
  }

  disconnectedCallback(): void {
    this.#loading?.abort();
    this.#loading = null;
  }

  attributeChangedCallback(_name: string, before: string | null, after: string | null): void {
    if (this.#loading && before !== after) this.#reload();
  }

  /** send sends an event that reaches the document, also from a shadow root. It returns false if it was cancelled. */
  protected send(type: string, detail: unknown, cancelable = false): boolean {
    return this.dispatchEvent(new CustomEvent(type, { detail, bubbles: true, composed: true, cancelable }));
  }

  #reload(): void {
    this.#loading?.abort();
    const { signal } = (this.#loading = new AbortController());
    document.addEventListener(loginEvent, () => this.#reload(), { signal });
    this.load(signal).catch((error) => signal.aborted || this.#showFailure(error));
  }

  /** #showFailure offers a login for what is not found, because the server hides what a caller may not read. */
  #showFailure(error: unknown): void {
    const box = errorBox();
    const logIn = () => this.logIn().catch((failure) => fill(box, sentence(failure)));
    const mayBeHidden = error instanceof Problem && [401, 403, 404].includes(error.status);
    fill(this, box, error instanceof Problem &&
      make("p", {}, mayBeHidden ? button("Log in", logIn) : button("Try again", () => this.#reload())));
    fill(box, sentence(error), mayBeHidden && " You may have to log in to see it.");
  }
}
