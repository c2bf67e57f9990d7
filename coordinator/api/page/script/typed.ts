// What a user has typed or chosen in the fields of a page, and how it gets back into a newer copy of them.

export type Field = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;

/** Entry is the content of one field. */
export interface Entry {
  value: string;
  checked?: boolean;
  /** The text of the chosen option, which a newer list may lack. */
  title?: string;
  /** What the page had shown as the stored value; see page.Edit. */
  was?: string;
  /** For a file or a secret, which are not kept: what the user must do. */
  again?: string;
}

/** Entries are by the key of their field. */
export type Entries = Record<string, Entry>;

const isBox = (field: Field): field is HTMLInputElement => ["checkbox", "radio"].includes(field.type);
const isSecret = (field: Field): boolean => field.type === "password" || field.hasAttribute("data-secret");

/** fieldsOf returns the fields that a user fills in. */
export function fieldsOf(root: ParentNode): Field[] {
  return [...root.querySelectorAll<Field>("input:not([type=hidden], [type=submit]), textarea, select")];
}

/** isChanged reports whether a field has something that the user would lose with the page. */
export function isChanged(field: Field): boolean {
  if (field.hasAttribute("data-typed")) return true; // the server has put it back
  if (field instanceof HTMLSelectElement) {
    return field.selectedIndex !== Math.max(0, [...field.options].findIndex((option) => option.defaultSelected));
  }
  if (field.type === "file") return !!(field as HTMLInputElement).files?.length;
  if (isBox(field)) return field.checked !== field.defaultChecked;
  return field.value !== field.defaultValue;
}

/** formKey tells a form from the others of its page, also from those in the other rows of a list. */
export function formKey(form: HTMLFormElement | null): string {
  if (!form) return "";
  const id = form.getAttribute("id");
  if (id) return id;
  const hidden = form.querySelectorAll<HTMLInputElement>('[type=hidden]:not([name^="form."], [name^="was."])');
  const values = form.getAttribute("method") === "post" ? [...hidden].map((field) => field.value) : [];
  const button = form.querySelector<HTMLButtonElement>("button[name]");
  const { pathname } = new URL(form.getAttribute("action") ?? "", location.href);
  return [pathname, fieldsOf(form)[0]?.name, button?.name, ...values].join(" ");
}

/** keyed returns the fields with keys that stay the same in a newer copy of the page. */
function keyed(root: ParentNode): [string, Field][] {
  const seen = new Map<string, number>();
  const forms = new Map<HTMLFormElement | null, string>();
  const outer = root instanceof Element ? root.parentElement?.closest("form") : null; // a new copy is in no form yet
  return fieldsOf(root).map((field) => {
    const form = field.form === outer ? null : field.form;
    if (!forms.has(form)) forms.set(form, formKey(form));
    const key = [forms.get(form), field.name || field.id, isBox(field) ? field.value : ""].join("\n");
    seen.set(key, (seen.get(key) ?? 0) + 1);
    return [`${key}\n${seen.get(key)}`, field];
  });
}

function hiddenBeside(field: Field, name: string): HTMLInputElement | null | undefined {
  return field.form?.querySelector<HTMLInputElement>(`[type=hidden][name="${CSS.escape(name)}"]`);
}

function entryOf(field: Field): Entry | undefined {
  if (isSecret(field)) {
    const isGiven = field.value || hiddenBeside(field, field.name + ".kept");
    return isGiven ? { value: "", again: "This is not kept. Enter it again." } : undefined;
  }
  if (!isChanged(field)) return undefined;
  if (field.type === "file") {
    const names = [...((field as HTMLInputElement).files ?? [])].map((file) => file.name);
    const named = names.length > 3 ? `the ${names.length} files` : names.join(", ");
    return { value: "", again: `A page cannot keep a file. Choose ${named} again.` };
  }
  return {
    value: field.value,
    checked: isBox(field) ? field.checked : undefined,
    title: field instanceof HTMLSelectElement ? field.selectedOptions[0]?.text : undefined,
    was: hiddenBeside(field, "was." + field.name)?.value,
  };
}

/** readEntries returns the changed fields below an element. It has no secrets and no files. */
export function readEntries(root: ParentNode, wanted: (field: Field) => boolean = () => true): Entries {
  const entries: Entries = {};
  for (const [key, field] of keyed(root)) {
    const again = reminders.get(field)?.textContent;
    const entry = wanted(field) ? (entryOf(field) ?? (again ? { value: "", again } : undefined)) : undefined;
    if (entry) entries[key] = entry;
  }
  return entries;
}

/** writeEntries fills in the fields below an element, and returns those that now differ from what the page had. */
export function writeEntries(root: ParentNode, entries: Entries): Field[] {
  const written: Field[] = [];
  for (const [key, field] of keyed(root)) {
    const entry = entries[key];
    if (!entry) continue;
    if (entry.again) remind(field, entry.again);
    else write(field, entry);
    if (entry.again || isChanged(field)) written.push(field);
  }
  return written;
}

function write(field: Field, entry: Entry): void {
  if (isBox(field)) {
    field.checked = !!entry.checked;
  } else {
    const isMissing = field instanceof HTMLSelectElement && ![...field.options].some((o) => o.value === entry.value);
    if (isMissing) field.add(new Option(entry.title, entry.value)); // the server says if it cannot be chosen any more
    field.value = entry.value;
  }
  const was = hiddenBeside(field, "was." + field.name);
  if (was && entry.was !== undefined && !isBox(field)) was.value = entry.was; // so the server sees a conflict
}

const reminders = new WeakMap<Field, HTMLElement>();

/** remind shows a text below a field until the field has content. */
function remind(field: Field, text: string): void {
  if (field.value) return; // the browser has kept it
  const reminder = note("small warn", text);
  (field.closest(".value, label") ?? field).after(reminder);
  reminders.set(field, reminder);
  const remove = () => {
    reminder.remove();
    reminders.delete(field);
  };
  field.addEventListener("input", remove, { once: true }); // on "change", the button would move away from the click
  // The browser puts a file back after the page has loaded.
  addEventListener("pageshow", () => setTimeout(() => field.value && remove()), { once: true });
}

/** note returns a message for a form. */
export function note(classes: string, text: string): HTMLElement {
  const element = document.createElement("p");
  element.className = "form-note " + classes;
  element.setAttribute("role", classes.includes("error") ? "alert" : "status");
  element.textContent = text;
  return element;
}

/**
 * moveFields puts the fields in which the user works into a new copy of their part of the page. They keep their files
 * and secrets, and the position of the cursor.
 */
export function moveFields(old: Element, fresh: Element): void {
  const places = new Map(keyed(fresh));
  for (const [key, field] of keyed(old)) {
    const place = places.get(key);
    if (!place || !isChanged(field)) continue;
    const entry = entryOf(field);
    if (entry && !entry.again) write(place, entry);
    if (field instanceof HTMLSelectElement || isBox(field)) continue; // their choices and states may have changed
    place.replaceWith(field);
  }
}
