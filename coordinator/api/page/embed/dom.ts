// Makes elements. Texts only become text nodes, so nothing that a user or a code has written can be HTML.

type Child = Node | string | false | null | undefined;

/** make returns a new element with properties and children. It leaves out children that are false, null or empty. */
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag, properties: Partial<HTMLElementTagNameMap[Tag]> = {}, ...children: Child[]
): HTMLElementTagNameMap[Tag] {
  const element = Object.assign(document.createElement(tag), properties);
  fill(element, ...children);
  return element;
}

/** fill replaces the children of an element. */
export function fill(element: Element, ...children: Child[]): void {
  element.replaceChildren(...children.filter((child): child is Node | string => !!child));
}

export function button(text: string, onclick: () => void): HTMLButtonElement {
  return make("button", { type: "button", onclick }, text);
}

/** errorBox returns a place for errors, which screen readers announce. */
export function errorBox(): HTMLElement {
  return make("div", { className: "consort-error", role: "alert", tabIndex: -1 });
}

let lastID = 0;

/** newID returns an id that no other form of the page has. */
export const newID = (): string => `consort-${++lastID}`;

/** sentence returns a message or an error with a capital letter and a full stop. */
export function sentence(message: unknown): string {
  const text = message instanceof Error ? message.message : String(message);
  return text.charAt(0).toUpperCase() + text.slice(1).replace(/[. ]*$/, ".");
}
