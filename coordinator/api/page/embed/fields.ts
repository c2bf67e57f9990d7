// The fields of a form.

import { button, fill, make, newID } from "./dom";
import type { Described, Input, Parameter } from "./codeinfo";

/** Control is where the user enters the values of a field. */
interface Control {
  /** One element, which gets the label of the field; or several with labels of their own. */
  element: HTMLElement | HTMLElement[];
  values(): string[];
  files?(): File[];
  set(values: string[]): void;
}

/** Field is a parameter or an input, with its label, description and error. */
export class Field {
  readonly element: HTMLElement;
  readonly #error = make("p", { id: newID(), className: "consort-error", hidden: true });
  readonly #usual: string;

  constructor(readonly about: Described, readonly control: Control, unit = "") {
    const hint = make("small", { id: newID() }, about.About);
    const title = [about.Title, unit && ` (${unit})`, about.Required && make("small", {}, " needed")];
    const shown = control.element;
    const label = { id: newID(), className: "consort-label" };
    if (Array.isArray(shown)) { // no <fieldset>: frameworks such as Bootstrap make its legend a heading
      this.element = make("div", { role: "group" }, make("div", label, ...title), hint, this.#error, ...shown);
      this.element.setAttribute("aria-labelledby", label.id);
    } else {
      const htmlFor = (shown.id = newID());
      this.element = make("div", {}, make("label", { ...label, htmlFor }, ...title), hint, this.#error, shown);
    }
    this.element.className = "consort-field";
    this.element.dataset.name = about.Name;
    for (const one of this.#controls()) one.setAttribute("aria-describedby", `${hint.id} ${this.#error.id}`);
    this.#usual = JSON.stringify(control.values());
  }

  #controls(): HTMLElement[] {
    return [...this.element.querySelectorAll<HTMLElement>("input, select, textarea")];
  }

  /** changed returns the values, or null if they are the default. So the job shows what its user chose. */
  changed(): string[] | null {
    const values = this.control.values();
    return JSON.stringify(values) === this.#usual ? null : values;
  }

  /** set fills in values, or the default for null. A field that differs from its default is never left hidden. */
  set(values: string[] | null): void {
    this.control.set(values ?? JSON.parse(this.#usual));
    if (this.changed()) this.#reveal();
  }

  #reveal(): void {
    this.element.closest("details")?.setAttribute("open", "");
  }

  /** showError shows an error next to the field; "" removes it. */
  showError(text: string): void {
    fill(this.#error, text);
    this.#error.hidden = !text;
    for (const one of this.#controls()) one.ariaInvalid = text ? "true" : null;
    if (text) this.#reveal();
  }

  focus(): void {
    this.#controls()[0]?.focus();
  }
}

const lines = (text: string) => text.split("\n").map((line) => line.trim()).filter(Boolean);

function textControl(element: HTMLInputElement | HTMLTextAreaElement, many: boolean): Control {
  return {
    element,
    values: () => (many ? lines(element.value) : [element.value]),
    set: (values) => (element.value = values.join(many ? "\n" : " ")),
  };
}

function selectControl({ Choices }: Parameter): Control {
  const element = make("select", {}, ...(Choices ?? []).map((c) => new Option(c.Title, c.Value, c.Chosen, c.Chosen)));
  return {
    element,
    values: () => [element.value],
    set([value = ""]) {
      // A value that is no option stays, so that the server can report it.
      if (![...element.options].some((option) => option.value === value)) element.add(new Option(value, value));
      element.value = value;
    },
  };
}

function checkControl({ Choices }: Parameter): Control {
  const element = make("input", { type: "checkbox", checked: !!Choices?.[0].Chosen });
  element.onchange = () => (other = null);
  let other: string[] | null = null; // what the page has set, if it is neither true nor false
  return {
    element,
    values: () => other ?? [String(element.checked)],
    set(values) {
      other = ["true", "false"].includes(values.join()) ? null : values;
      element.checked = values.join() === "true";
      element.indeterminate = !!other;
    },
  };
}

function boxesControl({ Choices }: Parameter): Control {
  const list = make("div");
  const add = (value: string, title: string, checked: boolean) =>
    list.append(make("div", {}, make("label", {}, make("input", { type: "checkbox", value, checked }), " ", title)));
  const boxes = () => [...list.querySelectorAll("input")];
  for (const c of Choices ?? []) add(c.Value, c.Title, c.Chosen);
  return {
    element: [list],
    values: () => boxes().filter((box) => box.checked).map((box) => box.value),
    set(values) {
      for (const value of values) if (!boxes().some((box) => box.value === value)) add(value, value, true);
      for (const box of boxes()) box.checked = values.includes(box.value);
    },
  };
}

function parameterControl(p: Parameter): Control {
  const text = { value: p.Value, placeholder: p.Fallback, autocomplete: "off" } as const;
  switch (p.Kind) {
    case "select":
      return selectControl(p);
    case "check":
      return checkControl(p);
    case "boxes":
      return boxesControl(p);
    case "area":
    case "lines":
      return textControl(make("textarea", { ...text, rows: 3 }), p.Kind === "lines");
  }
  const className = p.Long ? "consort-long" : "";
  return textControl(make("input", { ...text, type: p.Kind, inputMode: p.Mode, className }), false);
}

export const parameterField = (p: Parameter): Field => new Field(p, parameterControl(p), p.Unit);

/** inputField returns the field of an input. If it takes one file, an upload and a reference replace each other. */
export function inputField(input: Input): Field {
  const file = make("input", { type: "file", accept: input.Accept, multiple: input.Many, ariaLabel: "File to upload" });
  const text = input.Many ? make("textarea", { rows: 2 }) : make("input", { className: "consort-long" });
  if (!input.Many) {
    file.onchange = () => (text.value = "");
    text.oninput = () => (file.value = "");
  }
  const label = (input.Upload ? "Or: " : "") + input.Reference + (input.Many ? ", one on each line" : "");
  const element = [
    ...(input.Upload ? [file] : []),
    ...(input.Reference ? [make("label", {}, make("small", {}, label), text)] : []),
  ];
  const { values, set: setText } = textControl(text, true);
  const set = (references: string[]) => {
    setText(references);
    if (!input.Many && text.value) file.value = "";
  };
  const control = { element, values, set, files: () => [...(file.files ?? [])] };
  return new Field(input, input.Edit ? withTextBox(input, control) : control);
}

/** withTextBox adds a text box to the control of an input. A file or a reference overrides the text, which stays. */
function withTextBox(input: Input, other: Required<Control>): Control {
  const value = input.Required ? input.Text : "";
  const box = make("textarea", {
    value, rows: 12, className: "consort-text", spellcheck: false, ariaLabel: `Text of ${input.Title}`,
  });
  const useExample = button("Fill in the example", () => {
    box.value = input.Text;
    box.dispatchEvent(new Event("input", { bubbles: true }));
    box.focus();
  });
  const note = make("small");
  const update = () => {
    box.disabled = other.files().length + other.values().length > 0;
    useExample.hidden = box.disabled || !input.Text || box.value !== "";
    fill(note, box.disabled ? "The job gets the file below, not this text." : "Or give a file instead of this text:");
  };
  const element = [box, useExample, note, ...[other.element].flat()];
  for (const one of element) for (const type of ["input", "change"]) one.addEventListener(type, update);
  update();
  return {
    element,
    values: other.values,
    set(references) {
      other.set(references);
      update();
    },
    files: () =>
      box.disabled || !box.value.trim() ? other.files() : [new File([box.value], input.FileName, { type: input.Type })],
  };
}
