// Keeps what a user has typed into forms, for Back and a reload. It is stored with the entry of the tab's history, so a
// page that is opened anew is empty, and the page of another user gets nothing.

import { type Entries, note, readEntries, writeEntries } from "./typed";

/** Draft is the state of an entry of the history. */
interface Draft {
  user: string;
  entries: Entries;
  /** A page that answered a form, and that its address would not show: the editor after Check. */
  main?: string;
  /** The keys with which a form was sent from here. */
  sent?: string[];
}

const savePause = 300; // milliseconds

/** unanswered is the name of an item of the session's storage: the keys of a form to which no page has answered yet. */
const unanswered = "unanswered form";

const main = (): HTMLElement => document.getElementById("main")!;
const user = (): string => document.body.dataset.user ?? "";
const keyFields = (): HTMLInputElement[] => [
  ...document.querySelectorAll<HTMLInputElement>('[name="form.once"], [name="form.key"]'),
];

/** The page as the server has sent it, if a draft needs that. */
let answered: string | undefined;
let sent: string[] | undefined;
/** A page with a new link or token stays the answer to its form, so that a reload shows it again. */
let isKept = true;

/** keepDrafts restores the draft of this entry of the history, and stores each change. */
export function keepDrafts(): void {
  const { from } = document.body.dataset;
  const draft = history.state as Draft | null;
  if (from) {
    const isRefilled = main().hasAttribute("data-refilled");
    isKept = isRefilled || !!main().querySelector("form[enctype]");
    if (isKept) history.replaceState(null, "", from + location.hash); // Back must not send the form again
    if (isRefilled) save();
    else if (isKept) keepAnswer();
  } else if (draft?.user === user()) {
    restore(draft);
  }
  renewKeys();

  let timer = 0;
  document.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(save, savePause);
  });
  document.addEventListener("change", save);
  addEventListener("pageshow", (event) => event.persisted && renewKeys());
}

/** keepAnswer notes that the page is now the answer to a form. */
export function keepAnswer(): void {
  const copy = main().cloneNode(true) as HTMLElement;
  copy.querySelectorAll('[name$=".kept"], [role=alert]').forEach((part) => part.remove());
  copy.querySelectorAll("[type=password]").forEach((field) => field.removeAttribute("placeholder"));
  answered = copy.innerHTML;
  sent = undefined;
  save();
}

function save(): void {
  if (!isKept) return;
  const entries = readEntries(main(), (field) => field.form?.getAttribute("method") === "post");
  const draft: Draft = { user: user(), entries, main: answered, sent };
  if (Object.keys(entries).length || answered || sent || history.state) history.replaceState(draft, "");
}

function restore(draft: Draft): void {
  ({ main: answered, sent } = draft);
  if (answered) main().innerHTML = answered;
  const fields = writeEntries(main(), draft.entries);
  for (const field of fields) {
    for (let part = field.closest("details"); part; part = part.parentElement!.closest("details")) part.open = true;
  }
  for (const form of new Set(fields.map((field) => field.form!))) {
    const discard = document.createElement("button");
    discard.type = "button";
    discard.className = "plain";
    discard.textContent = "Discard it";
    discard.onclick = () => {
      isKept = false;
      history.replaceState(null, "");
      document.querySelectorAll("form").forEach((each) => each.reset());
      location.reload();
    };
    const notice = note("notice", "This form has what you entered before. ");
    notice.append(discard);
    form.prepend(notice);
    addEventListener("load", () => form.dispatchEvent(new Event("input"))); // for the scripts that follow the fields
  }
}

/** noteSending is called before the browser leaves the page with a form. */
export function noteSending(): void {
  sent = keyFields().map((field) => field.value);
  save();
  store(sent.join());
}

/**
 * renewKeys makes the forms new ones after Back. But if no answer has arrived, they keep their keys: then a form that is
 * sent again is carried out only if it was not before.
 */
function renewKeys(): void {
  if (document.querySelector("[data-unknown]")) return;
  const fields = keyFields();
  if (sent?.length && sent.join() === load()) {
    const keys = sent;
    fields.forEach((field, i) => (field.value = keys[i] ?? field.value));
    const text = "No answer to this form has arrived, so it is not known whether it was carried out. " +
      "Send it again without changes: it is carried out at most once.";
    main().prepend(note("notice waiting", text));
    return;
  }
  store("");
  if (sent || answered && !document.body.dataset.from) {
    const key = crypto.getRandomValues(new BigUint64Array(2)).join("-");
    fields.forEach((field) => (field.value = key));
  }
}

function load(): string | null {
  try {
    return sessionStorage.getItem(unanswered);
  } catch {
    return null; // the browser forbids storage
  }
}

function store(keys: string): void {
  try {
    sessionStorage.setItem(unanswered, keys);
  } catch {
    // The browser forbids storage.
  }
}
