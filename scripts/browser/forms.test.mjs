// Every form keeps what was typed, acts once, and changes only what its user has changed. formsamples.mjs has the forms.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { play } from "./browser.mjs";
import { samples, server } from "./formsamples.mjs";
import { sunspots } from "./jobs.mjs";

const routes = (await readFile(new URL("post-routes.txt", import.meta.url), "utf8")).trim().split("\n");
const expected = /status of 4\d\d|request to another host: http:\/\/127\.0\.0\.1:|favicon|ERR_FAILED|ERR_ABORTED/;

test("each POST route of the pages has a sample", () => {
  assert.deepEqual([...new Set(samples.map((sample) => sample.route))].sort(), routes);
});

/** Form is the form of a sample on a page. */
class Form {
  constructor(page, sample) {
    const options = { name: sample.button, exact: true, includeHidden: true };
    this.page = page;
    this.button = page.getByRole("button", options).first();
    this.element = page.locator("form[method=post]").filter({ has: page.getByRole("button", options) }).first();
  }

  field(name) {
    return this.element.locator(`[name="${name}"]:not([type=hidden])`);
  }

  /** reveal opens what hides the form, and lets the server see the mistakes that the browser would refuse. */
  reveal() {
    return this.element.evaluate((form) => {
      for (const part of document.querySelectorAll("details:not([name])")) part.open = true;
      form.noValidate = true;
    });
  }

  /** fill takes texts, and for boxes true or { value }. */
  async fill(values) {
    await this.reveal();
    for (const [name, value] of Object.entries(values)) {
      const field = this.field(name);
      if (value === true) await field.check();
      else if (value.value) await field.and(this.page.locator(`[value="${value.value}"]`)).check();
      else if (await field.evaluate((e) => e.tagName === "SELECT")) await field.selectOption(value);
      else await field.fill(value);
    }
  }

  /** check compares the fields with values. Secrets must be empty, unless the page has stayed. */
  async check(values, when, { hasStayed = false } = {}) {
    for (const [name, value] of Object.entries(values)) {
      const field = this.field(name);
      const { isSecret, got } = await field.evaluateAll((all) => ({
        isSecret: all[0].matches("[type=password], [data-secret]"),
        got: /checkbox|radio/.test(all[0].type) ? all.find((box) => box.checked)?.value : all[0].value,
      }));
      if (isSecret && !hasStayed) {
        const kept = await this.page.evaluate(() => JSON.stringify([history.state, sessionStorage]));
        assert.ok(!got && !(kept + await this.page.content()).includes(value), `${when}: the secret ${name} is kept`);
      } else if (value === true) {
        assert.ok(got, `${when}: the box ${name} is empty`);
      } else {
        assert.equal(got, value.value ?? value, `${when}: the field ${name}`);
      }
    }
  }

  /** send presses the button, and returns the answer once its page has loaded. */
  async send() {
    await this.reveal();
    const isOfForm = (r) => r.request().method() === "POST" && r.request().isNavigationRequest();
    const [answer] = await Promise.all([
      this.page.waitForResponse(isOfForm), this.page.waitForEvent("load"), this.button.click(),
    ]);
    return answer;
  }
}

async function checkBack(form, values) {
  await form.fill(values);
  await form.page.getByRole("link", { name: "Help", exact: true }).first().click();
  await form.page.waitForURL("**/help");
  await form.page.goBack();
  await form.check(values, "after Back");
}

async function checkEndedLogin(form, values) {
  const context = form.page.context();
  const cookies = await context.cookies();
  await form.fill(values);
  await context.clearCookies();
  await form.button.click();
  await form.page.getByRole("link", { name: "Log in in a new tab" }).waitFor();
  await context.addCookies(cookies);
  if (Object.keys(values).length > 0) await form.check(values, "after an ended login", { hasStayed: true });
  else await form.page.goBack();
}

async function checkMistake(form, values, mistake) {
  const [name] = Object.keys(mistake);
  const before = await form.field(name).inputValue();
  await form.fill({ ...values, ...mistake });
  const answer = await form.send();
  assert.ok(answer.status() >= 400 && answer.status() < 500, `a mistake got the status ${answer.status()}`);
  if (!name.startsWith("text:")) { // the editor names the file and the line instead
    assert.equal(await form.field(name).first().getAttribute("aria-invalid"), "true", `the mistake is not at ${name}`);
  }
  await form.page.getByRole("alert").first().waitFor();
  await form.check({ ...values, ...mistake }, "after a mistake");
  await form.fill({ [name]: before });
}

/** checkStoredFields fails for a field that shows a stored value, but does not tell the server which. */
async function checkStoredFields(form) {
  const names = await form.element.evaluate((element) => [...element.querySelectorAll("input, textarea")]
    .filter((f) => !/hidden|submit/.test(f.type) && !f.readOnly && !element.elements["was." + f.name])
    .filter((f) => /checkbox|radio/.test(f.type) ? f.defaultChecked : f.defaultValue)
    .map((f) => f.name));
  assert.deepEqual(names, [], "these fields need {{was}}");
}

/** checkOnce sends a form again as a reload does, twice at the same time. Each must get the first answer. */
async function checkOnce(page, answer, body) {
  const sent = answer.request();
  const headers = { Accept: "text/html", Origin: server, "Content-Type": await sent.headerValue("content-type") };
  const options = { headers, data: sent.postDataBuffer(), maxRedirects: 0 };
  for (const again of await Promise.all([1, 2].map(() => page.context().request.post(sent.url(), options)))) {
    assert.deepEqual([again.status(), again.headers().location], [answer.status(), answer.headers().location]);
    assert.ok(!body || await again.text() === body, "the repeated form got another page");
  }
}

async function checkSample(page, sample) {
  const { fill = {}, mistake, meanwhile } = sample;
  const path = await sample.path(page);
  if (path) await page.goto(path);
  const form = new Form(page, sample);
  await form.button.waitFor({ state: "attached" });
  if (!sample.isNew) await checkStoredFields(form);

  if (Object.keys(fill).length > 0) await checkBack(form, fill);
  if (sample.user && !sample.needsNoLogin) await checkEndedLogin(form, fill);
  if (mistake) await checkMistake(form, fill, mistake);
  if (meanwhile) {
    const other = new Form(await page.context().newPage(), sample);
    await other.page.goto(path);
    await other.fill(meanwhile);
    assert.ok((await other.send()).status() < 400, "the other tab cannot save");
    await other.page.close();
  }

  await form.fill(fill);
  const answer = await form.send();
  assert.ok(answer.status() < 400, `got the status ${answer.status()}: ${await page.getByRole("alert").allInnerTexts()}`);
  assert.match(new URL(answer.url()).pathname, new RegExp(`^${sample.route.replace(/:\w+/g, "[^/]+")}$`));
  await checkOnce(page, answer, answer.status() === 200 && await answer.text());

  if (meanwhile || sample.makes) await page.goto("/help").then(() => page.goto(path)); // not the same entry of the history
  if (meanwhile) await form.check({ ...meanwhile, ...fill }, "after two tabs have saved");
  if (sample.makes) assert.equal(await page.getByRole("button", { name: sample.makes }).count(), 1);
  await sample.after?.(page);
}

for (const [user, list] of Map.groupBy(samples.filter((sample) => sample.button), (sample) => sample.user)) {
  play(`the forms of ${user ?? "a guest"}`, async (open) => {
    const page = await open({ server, user, expected });
    const failures = [];
    for (const sample of list) {
      const own = sample.open ? await sample.open(page) : page;
      await checkSample(own, sample).catch((error) => failures.push(`${sample.route} (${sample.button}): ${error}`));
    }
    if (failures.length > 0) throw new Error(failures.join("\n"));
  });
}

play("a double click makes one link, and a reload makes none", async (open) => {
  for (const javaScriptEnabled of [true, false]) {
    const page = await open({ server, user: "alice", expected, javaScriptEnabled });
    await page.goto(await samples.find((sample) => sample.button === "Create a link").path());
    await page.getByRole("button", { name: "Create a link" }).dblclick({ delay: 70 });
    await page.getByLabel("New link").waitFor();
    await page.reload();
    assert.equal(await page.getByRole("button", { name: /^Stop sharing/ }).count(), 1);
    if (javaScriptEnabled) assert.equal(await page.getByLabel("New link").count(), 0, "a reload shows an old page");
  }
});

play("work that was not sent returns with its address", async (open) => {
  const page = await open({ server, user: "bob", path: "/codes/probe", expected });
  const text = page.locator("[name=text]");
  await text.pressSequentially("unsent");
  const cookies = await page.context().cookies();
  await page.context().clearCookies();
  await page.reload();
  await page.context().addCookies(cookies);
  await page.goto("/codes/probe");
  assert.equal(await text.inputValue(), "unsent");

  await page.getByLabel("Upload a file").check();
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  await page.getByRole("button", { name: "Run probe" }).click();
  await page.waitForURL("**/jobs/*");
  await page.goBack();
  assert.equal(await text.inputValue(), "unsent");
  await page.waitForFunction(() => // either the browser has kept the file, or the page asks for it
    document.querySelector("[type=file]").files.length + document.querySelectorAll(".form-note.warn").length === 1);
  await page.goto("/jobs");
  await page.goto("/codes/probe");
  assert.equal(await text.inputValue(), "", "a form that was carried out is still a draft");
});

play("a mistake in one form keeps the entries of another", async (open) => {
  const page = await open({ server, user: "alice", expected });
  await page.goto(await samples.find((sample) => sample.button === "Create a link").path());
  await page.getByLabel("Days", { exact: true }).fill("3");
  await page.getByLabel("User", { exact: true }).fill("nobody-here");
  await page.getByRole("button", { name: "Add user" }).click();
  await page.locator("[name=user][aria-invalid=true]").waitFor();
  await page.waitForLoadState();
  assert.equal(await page.getByLabel("Days", { exact: true }).inputValue(), "3");
});

play("the answer to Run is lost", async (open) => {
  const page = await open({ server, user: "bob", path: "/codes/probe", expected });
  await page.locator("[name=RUNID]:visible").fill("lost answer");
  let created;
  await page.route(/\/codes\/probe\??$/, async (route) => {
    created = (await route.fetch({ maxRedirects: 0 })).headers().location;
    await route.abort();
  }, { times: 1 });
  const failed = page.waitForEvent("framenavigated", (frame) => frame.url().startsWith("chrome-error:"));
  await page.getByRole("button", { name: "Run probe" }).click();
  await failed;
  await page.goto("/jobs"); // does the server answer?
  await page.goto("/codes/probe");
  await page.getByText("It is not known whether this form was carried out").waitFor();
  await page.getByRole("button", { name: "Run probe" }).click();
  await page.waitForURL("**" + created);

  await page.goBack(); // now the user knows the job, and wants another one
  await page.getByRole("button", { name: "Run probe" }).click();
  await page.waitForURL((url) => url.pathname.startsWith("/jobs/") && url.pathname !== created);
});

play("the editor keeps a file that was renamed, also after a draft was tried", async (open) => {
  const page = await open({ server, user: "operator", path: "/publish?new=renamed", expected });
  const file = (name) => page.getByRole("textbox", { name, exact: true });
  const press = (name) => Promise.all([page.waitForEvent("load"), page.getByRole("button", { name, exact: true }).click()]);
  const script = await file("plot.py").inputValue() + "# mine\n";
  await file("plot.py").fill(script);
  await file("definition.toml").fill((await file("definition.toml").inputValue()).replaceAll("plot.py", "draw.py"));
  await page.getByLabel("Replace plot.py by a file").setInputFiles(sunspots);
  await press("Check");
  await page.getByText("You have both changed the text of plot.py and chosen a file").waitFor();
  assert.equal(await file("plot.py").inputValue(), script);

  await file("draw.py").fill(script);
  await page.getByLabel("Discard plot.py").check();
  await press("Try as a draft");
  await page.getByRole("link", { name: "Edit the files" }).waitFor();
  await page.goBack();
  assert.equal(await file("draw.py").inputValue(), script);
});
