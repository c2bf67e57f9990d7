// Keeps what a user has typed into forms, in two places. The tab's storage has the work that was not sent, or got no
// answer: it returns whenever its address is opened. The entry of the history also has what was sent, for Back. The page
// of another user gets nothing.

import { type Entries, formKey, note, readEntries, writeEntries } from "./typed";

interface Draft {
  /** Tells the drafts of two entries of the history apart. */
  id: string;
  user: string;
  entries: Entries;
  /** A page that answered a form, and that its address would not show: the editor after Check. */
  main?: string;
  /** The form that was sent from here, and the keys that make it count once. */
  sent?: { form: string; keys: string[] };
}

const savePause = 300; // milliseconds
const prefix = "draft ";

const main = (): HTMLElement => document.getElementById("main")!;
const keyFields = (): HTMLInputElement[] => [
  ...document.querySelectorAll<HTMLInputElement>('[name="form.once"], [name="form.key"]'),
];

/** newKey returns a text that nobody can guess. */
export const newKey = (): string => crypto.getRandomValues(new BigUint64Array(2)).join("-");

let draft: Draft = { id: newKey(), user: document.body.dataset.user ?? "", entries: {} };
/** Where the draft is kept: in the history, also in the storage, or nowhere. */
let keeping: "history" | "storage" | "nothing" = "history";

/** keepDrafts restores the draft of this page, and stores each change. */
export function keepDrafts(): void {
  const { from } = document.body.dataset;
  if (document.getElementById("refusal")) {
    // An error stays the answer to its form, so that a reload sends the form again.
    if (from && !document.querySelector("[data-unknown]")) edit(from, (stored) => delete stored.sent);
    return;
  }
  const [arrival] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
  if (from) {
    history.replaceState(null, "", from + location.hash); // neither Back nor a reload sends the form again
    takeAnswer(from, arrival?.responseStatus >= 500);
  } else {
    const isRedirected = arrival?.redirectCount > 0 && arrival.type !== "back_forward";
    if (isRedirected && document.referrer) forgetSent(document.referrer);
    restore();
  }

  let timer = 0;
  document.addEventListener("input", ({ target }) => {
    if (target instanceof HTMLFormElement) return; // see show
    if (keeping === "history") keeping = "storage";
    timer ||= setTimeout(() => {
      timer = 0;
      save();
    }, savePause);
  });
  document.addEventListener("change", save);
  addEventListener("pagehide", save);
  addEventListener("pageshow", (event) => event.persisted && chooseKeys());
}

/** takeAnswer notes that this page answers a form. The other forms of the page get their entries back. */
function takeAnswer(from: string, isUnknown: boolean): void {
  const form = load(from)?.sent?.form ?? "";
  forgetSent(from);
  writeEntries(main(), load(from)?.entries ?? {});
  if (isUnknown) draft.sent = { form, keys: keyFields().map((field) => field.value) };
  keeping = "storage";
  if (main().querySelector("form[enctype]") && !main().hasAttribute("data-refilled")) copyPage();
  save();
}

/** keepAnswer is for a script that has put the answer to a form into the page. */
export function keepAnswer(): void {
  delete draft.sent;
  copyPage();
  save();
}

/** noteSuccess is for a script that has sent a form, before it opens the next page. */
export function noteSuccess(): void {
  forgetSent(location.href);
  keeping = "history";
}

function copyPage(): void {
  const copy = main().cloneNode(true) as HTMLElement;
  copy.querySelectorAll('[name$=".kept"], [role=alert]').forEach((part) => part.remove());
  copy.querySelectorAll("[type=password]").forEach((field) => field.removeAttribute("placeholder"));
  draft.main = copy.innerHTML;
}

/** noteSending is called before a form leaves the browser. */
export function noteSending(form: HTMLFormElement): void {
  if (!form.closest("main")) return forgetAll(); // the logout
  if (form.querySelector("[type=password]") && form.matches(".login, .login *")) return forgetLogin();
  draft.sent = { form: formKey(form), keys: keyFields().map((field) => field.value) };
  keeping = "storage";
  save();
}

/** forgetLogin drops the draft of a form that logs in, because its answer is a page of another user. */
function forgetLogin(): void {
  save();
  store(location.href, undefined);
  keeping = "history";
}

/** forgetSent takes a form that has got its answer out of the stored draft of its page. */
function forgetSent(address: string): void {
  edit(address, (stored) => {
    if (!stored.sent) return;
    const start = stored.sent.form + "\n";
    stored.entries = Object.fromEntries(Object.entries(stored.entries).filter(([key]) => !key.startsWith(start)));
    delete stored.sent;
    delete stored.main;
    stored.id = newKey(); // the history keeps its own
  });
}

function save(): void {
  if (keeping === "nothing") return;
  draft.entries = readEntries(main(), (field) => field.form?.getAttribute("method") === "post");
  if (!isEmpty(draft) || history.state) history.replaceState(draft, "");
  if (keeping === "storage") store(location.href, draft);
}

function restore(): void {
  const own = history.state?.user === draft.user ? (history.state as Draft) : undefined;
  const stored = load(location.href);
  const found = stored && (!own || own.id === stored.id) ? stored : own;
  if (!found) return;
  draft = found;
  if (found === stored) keeping = "storage";
  if (draft.main) main().innerHTML = draft.main;
  const fields = writeEntries(main(), draft.entries);
  for (const field of fields) {
    for (let part = field.closest("details"); part; part = part.parentElement!.closest("details")) part.open = true;
  }
  const copied = draft.main ? main().querySelectorAll<HTMLFormElement>("form[enctype]") : [];
  new Set([...fields.map((field) => field.form!), ...copied]).forEach(show);
  chooseKeys();
}

/** show tells the user that a form has a draft. */
function show(form: HTMLFormElement): void {
  const discard = Object.assign(document.createElement("button"), { type: "button", className: "plain" });
  discard.textContent = "Discard it";
  discard.onclick = () => {
    keeping = "nothing";
    store(location.href, undefined);
    history.replaceState(null, "");
    document.querySelectorAll("form").forEach((each) => each.reset());
    location.reload();
  };
  const notice = note("notice", "This form has what you entered before. ");
  notice.append(discard);
  form.prepend(notice);
  addEventListener("load", () => form.dispatchEvent(new Event("input"))); // for the scripts that follow the fields
}

/**
 * chooseKeys makes the forms new ones after Back. But if no answer has arrived, they keep their keys: then a form that is
 * sent again is carried out only if it was not before.
 */
function chooseKeys(): void {
  const keys = draft.sent?.keys;
  const fields = keyFields();
  main().querySelector(".unanswered")?.remove();
  if (keys?.length && keys.join() === load(location.href)?.sent?.keys.join()) {
    fields.forEach((field, i) => (field.value = keys[i] ?? field.value));
    const text = "It is not known whether this form was carried out, because no answer has said so. " +
      "Send it again without changes: it is carried out at most once.";
    main().prepend(note("notice waiting unanswered", text));
    return;
  }
  if (draft.sent && load(location.href)?.id !== draft.id) keeping = "history";
  delete draft.sent;
  const key = newKey();
  fields.forEach((field) => (field.value = key));
}

const isEmpty = ({ entries, main, sent }: Draft): boolean => !Object.keys(entries).length && !main && !sent;

function itemName(address: string): string {
  const { pathname, search } = new URL(address, location.href);
  return `${prefix}${draft.user} ${pathname}${search}`;
}

function edit(address: string, change: (stored: Draft) => unknown): void {
  const stored = load(address);
  if (!stored) return;
  change(stored);
  store(address, stored);
}

function load(address: string): Draft | undefined {
  try {
    return JSON.parse(sessionStorage.getItem(itemName(address)) ?? "null") ?? undefined;
  } catch {
    return undefined; // the browser forbids storage
  }
}

function store(address: string, stored: Draft | undefined): void {
  try {
    sessionStorage.removeItem(itemName(address));
    if (stored && !isEmpty(stored)) sessionStorage.setItem(itemName(address), JSON.stringify(stored));
  } catch {
    // The browser forbids storage, or has no room. The history still has the draft.
  }
}

function forgetAll(): void {
  keeping = "nothing";
  try {
    Object.keys(sessionStorage).filter((name) => name.startsWith(prefix)).forEach((name) => sessionStorage.removeItem(name));
  } catch {
    // The browser forbids storage.
  }
}
