// Before a form with typed work is sent, the page makes sure that the server answers and that the login still holds.
// Otherwise the page stays as it is, with its files and passwords.

import { newKey, noteSending } from "./drafts";
import { fieldsOf, formKey, isChanged, note } from "./typed";

/** Milliseconds: for the server's answer, and in which another click counts as a part of a double click. */
const patience = 10_000;
const doubleClick = 1000;

/** The fields that make a form count only once; see page.Stamp. Forms from live updates arrive without them. */
const stampFields = '[name="form.once"], [name="form.page"], [name="form.login"]';

/** guardForms listens on the document, because live updates replace forms. */
export function guardForms(): void {
  let checked: HTMLFormElement | undefined;
  let isChecking = false;
  let sentAt = -doubleClick;

  const check = async (clicked: HTMLFormElement, button: HTMLButtonElement | null) => {
    isChecking = true;
    const problem = await findProblem();
    isChecking = false;
    // A live update or a preview may have replaced the form or the button meanwhile.
    const form = clicked.isConnected ? clicked : [...document.forms].find((copy) => formKey(copy) === formKey(clicked));
    if (!form) return;
    form.querySelector(".unsent")?.remove();
    if (problem) {
      form.append(problem);
      problem.scrollIntoView({ block: "nearest" });
      return;
    }
    const isSame = (other: HTMLButtonElement) =>
      other.type === "submit" && other.name === button?.name && other.value === button.value;
    checked = form;
    form.requestSubmit(button && [...form.querySelectorAll<HTMLButtonElement>("button, [type=submit]")].find(isSame));
    checked = undefined;
  };

  document.addEventListener("submit", (event) => {
    const form = event.target as HTMLFormElement;
    if (form.getAttribute("method") !== "post" || form === checked) return;
    const isRepeated = isChecking || performance.now() - sentAt < doubleClick;
    const hasWork = form.hasAttribute("enctype") || fieldsOf(form).some(isChanged);
    const needsLogin = document.body.dataset.user && !form.getAttribute("action")?.endsWith("/login");
    if (!isRepeated && !(hasWork && needsLogin)) return;
    event.preventDefault();
    event.stopPropagation();
    if (!isRepeated) void check(form, event.submitter as HTMLButtonElement | null);
  }, { capture: true });

  document.addEventListener("submit", (event) => {
    const form = event.target as HTMLFormElement;
    if (event.defaultPrevented || form.getAttribute("method") !== "post") return;
    stamp(form);
    sentAt = performance.now();
    if (form.getAttribute("target")) return;
    noteSending(form);
    leaveEntry(form);
  });
  addEventListener("pageshow", () => (sentAt = -doubleClick));
}

/**
 * leaveEntry adds an empty query to a form that has the address of its page. Otherwise, if the answer is lost, the
 * browser's error replaces the page in the history, and Back does not lead to the form.
 */
function leaveEntry(form: HTMLFormElement): void {
  const action = new URL(form.getAttribute("action") ?? "", location.href);
  if (action.pathname + action.search !== location.pathname + location.search) return;
  form.setAttribute("action", action.pathname + (action.search ? action.search + "&" : "?") + action.hash);
}

function stamp(form: HTMLFormElement): void {
  if (form.hasAttribute("enctype") || form.querySelector(stampFields) || !form.closest("main")) return;
  const { from, user = "" } = document.body.dataset;
  const values = { once: newKey(), page: from ?? location.pathname + location.search, login: user };
  for (const [name, value] of Object.entries(values)) {
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "form." + name, value }));
  }
}

/** findProblem returns why a form must not be sent now. */
async function findProblem(): Promise<HTMLElement | undefined> {
  const { root = "", user } = document.body.dataset;
  const answer = await fetch(root + "/login/user", { signal: AbortSignal.timeout(patience) }).catch(() => undefined);
  const now = answer?.ok ? await answer.text().catch(() => undefined) : undefined;
  if (now === user) return undefined;
  if (now === undefined) {
    return note("notice error unsent", "Nothing was sent, because the server does not answer. Try again in a moment.");
  }
  const problem = note("notice error unsent", `Nothing was sent, because you are no longer logged in as ${user}. `);
  const link = Object.assign(document.createElement("a"), { href: root + "/login", target: "_blank" });
  link.textContent = "Log in in a new tab";
  problem.append(link, ", then send this form again.");
  return problem;
}
