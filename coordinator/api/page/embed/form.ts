// <consort-form code="NAME" values='{"name": "value"}'>: the form of a code, followed by the jobs that it has started.

import { size } from "../script/size";
import { button, errorBox, fill, make, sentence } from "./dom";
import { LiveElement } from "./element";
import { type Field, inputField, parameterField } from "./fields";
import { parseJSON } from "./json";
import { type CodeInfo, type Input, readCodeInfo, readExample } from "./codeinfo";
import { call, logIn, logOut, Problem, user } from "./session";
import { submitJob } from "./submit";

/** The server is asked before files of this size are sent: a browser may not read a refusal while it sends. */
const largeFiles = 2 ** 20;

export class FormElement extends LiveElement {
  static observedAttributes = ["code", "values"];

  #fields: Field[] = [];
  /** The inputs that have an example. */
  #examples: Input[] = [];
  /** The values of the attribute, as they were last filled in. */
  #given = new Map<string, string[]>();
  /** The code for which the fields were made. Only another code replaces them, and what the user has entered. */
  #madeFor = "";
  #needsLogin = false;
  /** The idempotency key. It stays the same until a field changes, so a retry cannot start a second job. */
  #key = "";
  #sending: AbortController | null = null;

  readonly #form = make("form", { noValidate: true, onsubmit: (e) => this.#run(e), oninput: () => (this.#key = "") });
  readonly #problems = errorBox();
  readonly #submit = make("button", { type: "submit" });
  readonly #tryExample = make("button", { type: "submit" }, "Try the example");
  readonly #progress = make("span");
  readonly #account = make("p", { className: "consort-account" });
  readonly #jobs = make("div");

  /** values is the attribute as an object. It also takes JSON, because frameworks set the property if there is one. */
  get values(): unknown {
    return parseJSON(this.getAttribute("values") || "{}");
  }

  set values(values: unknown) {
    this.setAttribute("values", typeof values === "string" ? values
      : JSON.stringify(values ?? {}, (_, value) => (typeof value === "bigint" ? String(value) : value)));
  }

  override connectedCallback(): void {
    if (Object.hasOwn(this, "values")) { // it was set before this script was loaded, and hides the setter
      const { values } = this;
      Reflect.deleteProperty(this, "values");
      this.values = values;
    }
    super.connectedCallback();
  }

  override attributeChangedCallback(name: string, before: string | null, after: string | null): void {
    try {
      if (name === "values" && this.#form.parentNode === this) return this.#setValues();
    } catch {
      // Loading fails in the same way, and shows the error.
    }
    super.attributeChangedCallback(name, before, after);
  }

  protected async load(signal: AbortSignal): Promise<void> {
    const code = this.getAttribute("code");
    if (!code) throw new Error('<consort-form> needs the name of a code, as in code="periodogram"');
    const codeInfo = await readCodeInfo(code, signal).catch(async (error) => {
      if (error.status !== 404 || !user()) throw error;
      return { ...(await readCodeInfo(code, signal, true)), CanRun: false }; // the token is for other codes
    });
    signal.throwIfAborted();

    if (code !== this.#madeFor) this.#makeFields(codeInfo);
    this.#madeFor = code;
    this.#setValues();
    this.#showAccount(codeInfo);
    if (this.#form.parentNode !== this) fill(this, this.#form, this.#jobs);
  }

  protected logIn(): Promise<string> {
    return logIn([this.getAttribute("code") ?? ""]);
  }

  #makeFields(codeInfo: CodeInfo): void {
    const common = [...(codeInfo.Inputs ?? []).map(inputField), ...(codeInfo.Common ?? []).map(parameterField)];
    const advanced = (codeInfo.Advanced ?? []).map(parameterField);
    this.#fields = [...common, ...advanced];
    this.#examples = (codeInfo.Inputs ?? []).filter((input) => input.Example);
    const hasExample = this.#examples.length > 0;
    this.#key = "";
    this.#given = new Map();

    this.#form.ariaLabel = codeInfo.Title;
    fill(this.#problems);
    fill(this.#form,
      make("p", { className: "consort-title" }, make("strong", {}, codeInfo.Title)),
      codeInfo.Description && make("p", { className: "consort-description" }, codeInfo.Description),
      codeInfo.Closed && make("p", { className: "consort-error" }, codeInfo.Closed),
      ...common.map((field) => field.element),
      advanced.length > 0 && make("details", {},
        make("summary", {}, "Advanced"), ...advanced.map((field) => field.element)),
      this.#problems, make("p", {}, this.#submit, " ", hasExample && this.#tryExample, " ", this.#progress),
      hasExample && codeInfo.BesidesExample &&
        make("p", {}, make("small", {}, `For the example, you must still give: ${codeInfo.BesidesExample}.`)),
      this.#account);
  }

  /** #setValues fills in the names that were added, changed or removed. Other fields keep what the user has entered. */
  #setValues(): void {
    const given = new Map(readValues(this.getAttribute("values") || "{}"));
    for (const name of new Set([...this.#given.keys(), ...given.keys()])) {
      if (JSON.stringify(given.get(name)) === JSON.stringify(this.#given.get(name))) continue;
      this.#field(name)?.set(given.get(name) ?? null);
      this.#key = "";
    }
    this.#given = given;
  }

  #field(name: string): Field | undefined {
    return this.#fields.find((field) => field.about.Name.toLowerCase() === name.toLowerCase());
  }

  #showAccount({ Name, CanRun, CanLogin }: CodeInfo): void {
    const failed = (error: unknown) => this.#showProblems(error);
    this.#needsLogin = !CanRun;
    fill(this.#submit, CanRun ? `Run ${Name}` : `Log in and run ${Name}`);
    if (user()) {
      fill(this.#account, `Logged in as ${user()}. `, button("Log out", () => logOut().catch(failed)));
    } else if (CanRun && CanLogin) {
      fill(this.#account, "You are not logged in, so everybody can see, change and delete this job. ",
        button("Log in", () => this.logIn().catch(failed)));
    } else {
      fill(this.#account);
    }
  }

  async #run(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (this.#sending) return;
    const sending = (this.#sending = new AbortController());
    this.#showProblems(null);
    try {
      if (this.#needsLogin) await this.logIn();
      this.#showJob(await this.#create(sending, event.submitter === this.#tryExample));
    } catch (error) {
      if (!sending.signal.aborted) this.#showProblems(error);
    } finally {
      this.#sending = null;
      fill(this.#progress);
    }
  }

  /** #create starts a job. The example takes only those fields from the form that have no example and no default. */
  async #create(sending: AbortController, isExample: boolean): Promise<{ id: string; warnings?: string[] }> {
    const definition = this.getAttribute("code");
    const { signal } = sending;
    const examples = isExample ? this.#examples : [];
    const fields = this.#fields.filter(({ about }) =>
      !isExample || (about.Required && !examples.some((input) => input.Name === about.Name)));
    const chosen = fields.flatMap(({ about, control }) => (control.files?.() ?? []).map((f) => [about.Name, f] as const));
    for (const input of examples) chosen.push([input.Name, await readExample(input, signal)]);

    const body = new FormData();
    const settings = isExample ? { RUNID: "Example" } : undefined;
    body.append("request", JSON.stringify({ definition, values: this.#values(fields), settings, run: true }));
    for (const [input, file] of chosen) body.append(input, file);
    const files = chosen.map(([input, { name, size }]) => ({ input, name, size }));

    const bar = make("progress", { ariaLabel: "Upload" });
    const amount = make("span");
    fill(this.#progress, bar, " ", amount, " ", button("Cancel", () => sending.abort()));
    if (files.reduce((sum, file) => sum + file.size, 0) >= largeFiles) {
      await call("/api/v1/uploads/check", { method: "POST", body: JSON.stringify({ definition, files }), signal });
    }
    this.#key ||= Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(16).padStart(8, "0")).join("");
    const key = isExample ? `${this.#key}-example` : this.#key;
    const answer = await submitJob(body, key, signal, (text) => fill(amount, text), (value, max) => {
      Object.assign(bar, { max, value });
      fill(amount, `${size(value)} of ${size(max)}`);
    });
    this.#key = "";
    return answer.json();
  }

  #values(fields: Field[]): Record<string, string[]> {
    // The server knows whether names without a field are valid, such as resources.
    const all = Object.fromEntries([...this.#given].filter(([name]) => !this.#field(name)));
    for (const field of fields) {
      const values = field.changed();
      if (values?.length === 0 && field.element.querySelector("[type=checkbox]")) {
        // A request cannot say "none": the job would get the default.
        throw new Problem("", 0, [{ name: field.about.Name, message: "needs at least one" }]);
      }
      if (values?.length) all[field.about.Name] = values;
    }
    return all;
  }

  #showJob(job: { id: string; warnings?: string[] }): void {
    const element = Object.assign(document.createElement("consort-job"), { id: job.id, tabIndex: -1 });
    const warnings = (job.warnings ?? []).map((text) => make("p", { className: "consort-error" }, sentence(text)));
    if (!this.send("consort-created", job, true)) return fill(this.#problems, ...warnings);
    this.#jobs.prepend(...warnings, element);
    element.focus();
  }

  /** #showProblems shows each problem at its field, and the others above the button. null removes all. */
  #showProblems(error: unknown): void {
    const named = error instanceof Problem ? error.errors : [];
    const errorsOf = (field?: Field) => named.filter((e) => this.#field(e.name ?? "") === field);
    for (const field of this.#fields) field.showError(errorsOf(field).map((e) => sentence(e.message)).join(" "));
    const others = errorsOf(undefined).map((e) => (e.name ? `${e.name}: ${e.message}` : sentence(e.message)));
    if (error && named.length === 0) {
      const hasEnded = error instanceof Problem && error.status === 401;
      others.push(hasEnded ? "Your login has ended, so no job was started. Log in again." : sentence(error));
    }
    fill(this.#problems, ...others.map((text) => make("p", {}, text)));
    this.#fields.find((field) => errorsOf(field).length > 0)?.focus();
  }
}

/**
 * readValues reads the attribute values as the texts of fields. Numbers keep their digits, which JavaScript would
 * round. An array in an array is the numbers of one field; null gives no value.
 */
function readValues(json: string): [string, string[]][] {
  const textOf = (value: unknown): string => {
    if (Array.isArray(value)) return value.map(textOf).join(" ");
    if (typeof value === "object") throw new TypeError("a field has only text");
    return String(value);
  };
  try {
    const values = JSON.parse(json, (_, value, context?: { source?: string }) =>
      typeof value === "number" ? (context?.source ?? value) : value);
    if (values.constructor === Object) {
      return Object.entries(values).filter(([, value]) => value !== null)
        .map(([name, value]) => [name, [value].flat().map(textOf)]);
    }
  } catch {
    // The message below has an example, which helps more than that of the parser.
  }
  throw new Error(`the attribute values of <consort-form> must be a JSON object, as in values='{"radius": 2}'`);
}
