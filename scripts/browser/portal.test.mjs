// examples/portal and embed.js, on pages of other origins than Consort's.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";
import { run, servers, sunspots, tokens } from "./jobs.mjs";
import { sendThroughStrictProxy } from "./proxy.mjs";

const consort = servers.guarded;
const alice = { server: consort, user: "alice" };
const expected = /request to another host: http:\/\/127\.0\.0\.1:|status of 4\d\d|favicon/;
const portal = { server: process.env.CONSORT_PORTAL, expected };

/** press presses a button that opens Consort's window, and returns that window. */
async function press(page, name) {
  const [popup] = await Promise.all([page.waitForEvent("popup"), page.getByRole("button", { name }).click()]);
  return popup;
}

async function logInByToken(popup, user) {
  await popup.getByText("Log in with an access token").click();
  await popup.getByLabel("Access token").fill(tokens[user]);
  await popup.getByRole("button", { name: "Log in with the token" }).click();
}

/** allow agrees to the request of the portal, which then closes the window. */
async function allow(popup) {
  const button = popup.getByRole("button", { name: "Allow" });
  await button.waitFor();
  await Promise.all([
    popup.waitForEvent("close"), button.click().catch((error) => assert.match(error.message, /closed/)),
  ]);
}

/** show replaces the content of the portal's page. */
const show = (page, html) => page.evaluate((html) => void (document.querySelector("main").innerHTML = html), html);

/** errorOf returns the error that describes a control. */
const errorOf = (control) => control.evaluate((element) =>
  document.getElementById(element.getAttribute("aria-describedby").split(" ")[1]).textContent);

play("a user runs a job through the example portal", async (open) => {
  const page = await open({ ...portal, bypassCSP: true }); // axe needs to run its own script in Consort's window
  const urls = [];
  page.context().on("request", (request) => urls.push(request.url()));
  await page.getByLabel("File to upload").setInputFiles(sunspots);
  assert.equal(await page.getByLabel("max_period").inputValue(), "50");
  await page.getByText("Advanced").click();
  const oversampling = page.getByLabel("oversampling");
  await oversampling.fill("200");
  await page.getByText("Advanced").click();

  const popup = await press(page, "Log in and run periodogram");
  await logInByToken(popup, "alice");
  await popup.getByText("Lomb–Scargle periodogram").waitFor();
  assert.deepEqual(await violations(popup), []);
  await allow(popup);

  // The form still has all that was entered. The server's error is at its field, which is shown and has the focus.
  await page.locator("[aria-invalid=true]:focus").waitFor();
  assert.match(await errorOf(oversampling), /100/);
  assert.deepEqual(await violations(page), []);
  await oversampling.fill("4");
  await page.getByRole("button", { name: "Run periodogram", exact: true }).click();

  const job = page.locator("consort-form consort-job");
  await job.getByRole("status").getByText("Completed").waitFor();
  await job.getByRole("row", { name: /^period (10\.9|11\.0)\d* yr/ }).waitFor();
  await job.getByRole("img", { name: "Power over period" }).evaluate((picture) => picture.decode());
  const [download] = await Promise.all([
    page.waitForEvent("download"), job.getByRole("button", { name: "Download periodogram.vot" }).click(),
  ]);
  assert.match(await readFile(await download.path(), "utf8"), /<VOTABLE/);
  assert.deepEqual(await violations(page), []);
  assert.match(await oversampling.evaluate((input) => getComputedStyle(input).fontFamily), /Georgia/);

  const token = await page.evaluate(() => JSON.parse(Object.values(sessionStorage)[0]).token);
  assert.deepEqual(urls.filter((url) => url.includes(token)), [], "the token is in a URL");

  // The login outlasts the page, and the portal's own script finds the job.
  await page.reload();
  await page.locator("#earlier").getByRole("button", { name: "completed" }).first().click();
  await page.locator("#chosen").getByRole("button", { name: "Download summary.txt" }).waitFor();
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByRole("button", { name: "Log in and run" }).waitFor();
  const answer = await fetch(`${consort}/api/v1/jobs`, { headers: { Authorization: `Bearer ${token}` } });
  assert.equal(answer.status, 401, "the token is valid after the logout");
});

play("a job by its id, a failure, an abort, and texts that look like HTML", async (open) => {
  const markup = "<img src=x onerror=alert(1)>";
  const { id } = await run("probe", { RUNID: markup, text: markup }, alice);
  const page = await open(portal);
  await show(page, `<consort-job id="${id}"></consort-job>`);
  const popup = await press(page, "Log in");
  await logInByToken(popup, "alice");
  await allow(popup);
  await page.locator("strong").getByText(markup).waitFor();
  await page.locator("pre").getByText(markup).waitFor();
  assert.equal(await page.locator("main img").count(), 0);

  await show(page, `<consort-form code="probe" values='{"fail": true, "lacking": 1}'></consort-form>`);
  const start = () => page.getByRole("button", { name: "Run probe", exact: true }).click();
  await start();
  await page.getByRole("alert").getByText("lacking").waitFor();
  await page.locator("consort-form").evaluate((form) => form.setAttribute("values", '{"text": "next"}'));
  await page.waitForFunction(() => document.querySelector("[data-name=text] textarea")?.value === "next");
  await page.getByRole("checkbox", { name: "fail" }).check();
  await start();
  await page.locator("consort-job[data-phase=ERROR] .consort-log:not(:empty)").waitFor();

  await page.getByLabel("seconds").fill("900");
  await start();
  await page.locator("consort-job[data-phase=EXECUTING]").getByRole("button", { name: "Abort" }).click();
  await page.getByRole("status").getByText("Aborted").waitFor();

  // The token is only for probe, so the form of another code asks again.
  await show(page, '<consort-form code="fold"></consort-form>');
  await page.getByRole("button", { name: "Log in and run fold" }).waitFor();
});

/** A code with each kind of field. */
const kinds = `format = 2
name = "kinds"
version = "1"
title = "<b>Kinds</b>"
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
input = [{ name = "frames", multiplicity = "*", file = "frames/" }]
parameter = [
  { name = "bands", multiplicity = "*", default = ["g"], options = [{ value = "g" }, { value = "r" }] },
  { name = "mode", options = [{ value = "a", title = "fast" }, { value = "b", title = "exact" }] },
  { name = "radii", type = "double", multiplicity = "*" },
  { name = "source", type = "long" },
  { name = "key", secret = true },
  { name = "usual", type = "int", default = 3 },
]`;

play("each kind of field reaches the job", async (open) => {
  const body = new FormData();
  body.append("definition.toml", new File([kinds], "definition.toml"));
  const headers = { Authorization: `Bearer ${tokens.operator}` };
  const published = await fetch(`${consort}/api/v1/definitions`, { method: "POST", headers, body });
  assert.ok(published.ok, await published.text());

  const page = await open(portal);
  await show(page, `<consort-form code="kinds" values='{"source": 5853498713190525696, "unset": null}'></consort-form>`);
  await page.getByText("<b>Kinds</b>").waitFor();
  await page.getByRole("checkbox", { name: "r", exact: true }).check();
  await page.getByLabel("mode").selectOption("exact");
  await page.getByLabel("radii").fill("1.5\n\n2\n");
  await page.getByLabel("key").fill("hidden");
  await page.getByLabel("File to upload").setInputFiles( // large enough for the check before the upload
    ["a.dat", "b ü.dat"].map((name) => ({ name, mimeType: "text/plain", buffer: Buffer.alloc(600_000, name) })));
  assert.deepEqual(await violations(page), []);
  const popup = await press(page, "Log in and run");
  await logInByToken(popup, "bob");
  await allow(popup);

  const id = await page.locator("consort-job").getAttribute("id");
  const job = await (await fetch(`${consort}/api/v1/jobs/${id}`, { headers })).json();
  await fetch(`${consort}/api/v1/jobs/${id}`, { method: "DELETE", headers });
  const chosen = job.parameters.filter((p) => !p.default).map((p) => [p.name, p.secret || p.values.join()]);
  assert.deepEqual(Object.fromEntries(chosen),
    { bands: "g,r", mode: "b", radii: "1.5,2", source: "5853498713190525696", key: true });
  assert.deepEqual(job.inputs.map((input) => [input.fileName, input.size]), [["a.dat", 600_000], ["b ü.dat", 600_000]]);
});

const edited = {
  "definition.toml": `format = 2
name = "edited"
version = "1"
title = "Edited"
files = ["example.yaml", "events.txt", "schema.json"]
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
parameter = [{ name = "redshift", type = "double" }, { name = "bins", type = "int", default = 3 }]
input = [
  { name = "events", example = "events.txt" },
  { name = "model", file = "model.yaml", example = "example.yaml", edit = true, schema = "schema.json" },
]`,
  "example.yaml": "index: 2.6\n",
  "events.txt": "1 2 3\n",
  "schema.json": '{"properties": {"index": {"type": "number"}}}',
};

play("a portal has the text box and Try the example", async (open) => {
  const body = new FormData();
  for (const [name, text] of Object.entries(edited)) body.append(name, new File([text], name));
  const headers = { Authorization: `Bearer ${tokens.operator}` };
  const published = await fetch(`${consort}/api/v1/definitions`, { method: "POST", headers, body });
  assert.ok(published.ok, await published.text());

  const page = await open(portal);
  await show(page, '<consort-form code="edited"></consort-form>');
  const text = page.getByLabel("Text of model");
  await page.getByText("For the example, you must still give: redshift.").waitFor();
  assert.equal(await text.inputValue(), "index: 2.6\n");
  await text.fill("# mine\nindex: steep\n");
  await page.getByLabel("bins").fill("9");
  const popup = await press(page, "Try the example");
  await logInByToken(popup, "bob");
  await allow(popup);
  await page.locator("[data-name=redshift] .consort-error:not(:empty)").waitFor();
  await page.getByLabel("redshift").fill("0.5");
  assert.deepEqual(await violations(page), []);

  /** start presses a button, and returns what the job got. It deletes the job, because other plays count jobs. */
  const start = async (name) => {
    await page.evaluate(() => {
      window.created = null;
      document.addEventListener("consort-created", (event) => {
        event.preventDefault();
        window.created = event.detail.id;
      }, { once: true });
    });
    await page.getByRole("button", { name, exact: true }).click();
    const id = await (await page.waitForFunction(() => window.created)).jsonValue();
    const got = await Promise.all(["events", "model", "bins"].map(async (field) =>
      (await fetch(`${consort}/rest/edited/${id}/parameters/${field}`, { headers })).text()));
    await fetch(`${consort}/api/v1/jobs/${id}`, { method: "DELETE", headers });
    return got;
  };
  assert.deepEqual(await start("Try the example"), ["1 2 3\n", "index: 2.6\n", "3"]);
  assert.equal(await text.inputValue(), "# mine\nindex: steep\n");

  const choose = (input, content) => page.locator(`[data-name=${input}] [type=file]`)
    .setInputFiles({ name: "mine.txt", mimeType: "text/plain", buffer: Buffer.from(content) });
  await choose("events", "4 5");
  await page.getByRole("button", { name: "Run edited", exact: true }).click();
  await page.locator("[data-name=model]").getByText(/line 2: index: must be of type number/i).waitFor();
  await text.fill("");
  await page.getByRole("button", { name: "Fill in the example" }).click();
  assert.equal(await text.inputValue(), "index: 2.6\n");
  await text.fill("index: 4\n");
  assert.deepEqual(await start("Run edited"), ["4 5", "index: 4\n", "9"]);
  await choose("model", "index: 5");
  await page.getByText("The job gets the file below").waitFor();
  assert.deepEqual(await start("Run edited"), ["4 5", "index: 5", "9"]);
});

play("a change of values keeps what the user has entered", async (open) => {
  const page = await open(portal);
  const form = page.locator("consort-form"), file = page.getByLabel("File to upload");
  const longest = page.getByLabel("max_period"), oversampling = page.getByLabel("oversampling");
  const setValues = (values) => form.evaluate((form, values) => void (form.values = values), values);
  const entered = async () =>
    [await longest.inputValue(), await oversampling.inputValue(), await file.evaluate((input) => input.files.length)];
  await file.setInputFiles(sunspots);
  await longest.fill("33");
  const usual = await oversampling.inputValue();

  await form.evaluate((form) => form.setAttribute("values", '{"max_period": 50, "oversampling": 7}'));
  await oversampling.waitFor(); // in Advanced
  assert.deepEqual(await entered(), ["33", "7", 1]);
  await setValues({ max_period: 50 });
  assert.deepEqual(await entered(), ["33", usual, 1]);
  await setValues("no JSON");
  await page.getByRole("alert").getByText("must be a JSON object").waitFor();
  await setValues('{"max_period": 60}');
  assert.deepEqual(await entered(), ["60", usual, 1]);
  await setValues({ max_period: 60, series: "https://archive.example/a.csv" });
  assert.deepEqual(await entered(), ["60", usual, 0], "a reference replaces the file");
});

play("a form in a shadow root, with the rules of a framework", async (open) => {
  const page = await open(portal);
  await show(page, "<div></div>");
  await page.evaluate(() => {
    window.events = [];
    const note = (event) => window.events.push(event.type);
    for (const type of ["consort-created", "consort-ended"]) document.addEventListener(type, note);
    const template = document.createElement("template"); // its elements are not upgraded, as before embed.js is loaded
    template.innerHTML = `<consort-form code="probe"></consort-form><consort-form code="periodogram"></consort-form>
      <style>legend { font-size: 1.5rem } fieldset { margin: 0 } label { display: inline-block }</style>`;
    template.content.firstChild.values = { text: "early" };
    document.querySelector("main div").attachShadow({ mode: "open" }).append(template.content);
  });
  assert.equal(await page.locator("[data-name=text] textarea").inputValue(), "early");
  const layout = (field) => field.evaluate((field) =>
    [getComputedStyle(field).marginBottom, getComputedStyle(field.firstChild).fontSize]);
  const ofGroup = await layout(page.locator("[data-name=series]"));
  assert.deepEqual(ofGroup, await layout(page.locator("[data-name=max_period]")));
  assert.notEqual(ofGroup[0], "0px", "there is no gap below a field");

  const popup = await press(page, "Log in and run probe");
  await logInByToken(popup, "alice");
  await allow(popup);
  await page.locator("consort-job[data-phase=COMPLETED]").waitFor();
  assert.deepEqual(await page.evaluate(() => window.events), ["consort-created", "consort-ended"]);
});

play("the login of a portal works with OpenID Connect", async (open) => {
  const page = await open(portal);
  const popup = await press(page, "Log in and run");
  await popup.getByRole("link", { name: "Log in with the observatory" }).click();
  await popup.getByLabel("Name").fill("ada");
  await popup.getByLabel("Password").fill("secret");
  await popup.getByRole("button", { name: "Sign in" }).click();
  await allow(popup);
  await page.getByText("Logged in as ada").waitFor();
  await page.locator("[data-name=series] .consort-error:not(:empty)").waitFor();
});

play("an origin that is not listed gets nothing", async (open) => {
  const page = await open({ ...alice, expected: new RegExp(`${expected.source}|CORS policy|ERR_FAILED|postMessage`) });
  const count = async () => (await (await page.request.get(`${consort}/api/v1/jobs?limit=500`)).json()).jobs.length;
  const before = await count();
  await page.goto(process.env.CONSORT_UNLISTED);
  await page.getByRole("alert").getByText("has not listed").waitFor();

  /** reads returns what the page can read of the user's jobs, after it has tried to create one with her cookie. */
  const reads = (options) => page.evaluate(async ([consort, options]) => {
    await fetch(`${consort}/rest/probe`, { method: "POST", mode: "no-cors", credentials: "include" }).catch(() => {});
    return fetch(`${consort}/api/v1/jobs`, options).then((answer) => answer.status, () => "nothing");
  }, [consort, options]);
  const withToken = { headers: { Authorization: `Bearer ${tokens.alice}` } };
  assert.equal(await reads({ credentials: "include" }), "nothing");
  assert.equal(await reads(withToken), "nothing");

  const ask = async (origin) => (await Promise.all([page.waitForEvent("popup"), page.evaluate((url) => {
    window.received = [];
    window.onmessage = (event) => window.received.push(event.data);
    window.open(url);
  }, `${consort}/login/portal?codes=probe&origin=${origin}`)]))[0];
  await (await ask(process.env.CONSORT_UNLISTED)).getByText("has not listed").waitFor();

  // The page names a listed origin instead of its own. Messages arrive in order, so the token would be the first.
  const popup = await ask(portal.server);
  await popup.getByRole("button", { name: "Allow" }).click();
  await popup.locator("[data-portal]:not([data-token])").getByText("The portal is allowed").waitFor();
  await popup.evaluate(() => opener.postMessage("last", "*"));
  await page.waitForFunction(() => window.received.includes("last"));
  assert.deepEqual(await page.evaluate(() => window.received), ["last"]);

  // A listed origin can use a token, but not the cookie.
  await page.goto(portal.server);
  assert.equal(await reads({ credentials: "include" }), "nothing");
  assert.equal(await reads(withToken), 200);
  assert.equal(await count(), before, "a page of another origin has created a job with the cookie");
});

play("a portal passes a proxy whose refusals it cannot read", async (open) => {
  const page = await open({ ...portal, expected: new RegExp(expected.source + "|ERR_FAILED") });
  await show(page, `<consort-form code="probe"></consort-form>`);
  const popup = await press(page, "Log in and run probe");
  await logInByToken(popup, "alice");
  await allow(popup);
  await page.locator("consort-job").waitFor();
  await sendThroughStrictProxy(page, (route) => route.abort());
});
