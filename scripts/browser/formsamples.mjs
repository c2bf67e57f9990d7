// A sample of each form of the pages, for forms.test.mjs. The samples of a user run in this order. Their keys:
//
//   route, button  where the form is sent, and by what
//   user, path     who opens it, and a function that prepares its page and returns the address
//   fill           valid values
//   mistake        a wrong value, which the page must show at its field
//   meanwhile      what another tab saves before this one does
//   makes          a button of which there must be exactly one afterwards
//   isNew          the values that the form shows are suggestions, and are not stored

import assert from "node:assert/strict";
import { run, runSweep, servers, submit, tokens } from "./jobs.mjs";

export const server = servers.guarded;
const portal = process.env.CONSORT_PORTAL;
const alice = { server, user: "alice" };
const password = "a long and unusual password";

async function call(user, method, path, body) {
  const headers = { Authorization: `Bearer ${tokens[user]}`, "Content-Type": "application/json" };
  const answer = await fetch(`${server}/api/v1${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await answer.text();
  assert.ok(answer.ok, `${method} ${path}: got the status ${answer.status}: ${text}`);
  return text.startsWith("{") && JSON.parse(text);
}

const at = (path) => () => path;
const draftJob = (fields) => submit("probe", { PHASE: undefined, ...fields }, alice);
const sharing = async () => (await draftJob()).path + "#share";
const setWebhook = (user) => call(user, "PUT", "/account/webhook", { url: portal.replace("http:", "https:") + "/hook" });

const completedJob = () => run("probe", { DESTRUCTION: new Date(Date.now() + 36e5).toISOString() }, alice);

async function publishable() {
  await call("operator", "PATCH", "/groups/users", { publicResults: true });
  return (await completedJob()).path + "/public";
}

async function published() {
  const path = await publishable();
  const { confirmation } = await call("alice", "POST", path + "/plan", {});
  await call("alice", "PUT", path, { confirmation });
  return path;
}

async function invite(name) {
  await call("operator", "POST", "/users", { name });
  return (await call("operator", "POST", `/users/${name}/invitation`, {})).link;
}

async function logInAtProvider(page, name) {
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.waitForURL(server + "/**");
}

const ofAlice = [
  {
    route: "/account/tokens", button: "Create token", path: at("/account"), fill: { name: "laptop", scope: "read" },
    makes: "Revoke: laptop",
  },
  { route: "/account/revoke", button: "Revoke: laptop", path: at("/account") },
  {
    route: "/account/credentials", button: "Store the credential", path: at("/account"),
    fill: { name: "eso", prefixes: "https://archive.example.org/", secret: "never-kept", site: { value: "observatory" } },
    mistake: { prefixes: "archive" },
  },
  {
    route: "/account/portals", button: `Save for ${portal}`, path: at("/account/portals"),
    fill: { credential: { value: "eso" } },
  },
  {
    route: "/login/portal", button: "Allow", path: () => "",
    async open(page) {
      await page.goto(portal + "/index.html");
      const address = `${server}/login/portal?origin=${encodeURIComponent(portal)}&codes=probe`;
      const [popup] = await Promise.all([page.waitForEvent("popup"), page.evaluate((url) => void open(url), address)]);
      return popup;
    },
    after: (popup) => popup.close(),
  },
  { route: "/account/credentials", button: "Remove eso", path: at("/account") },
  {
    route: "/account/uploads", button: "Delete cube.fits",
    async path() {
      const headers = {
        Authorization: `Bearer ${tokens.alice}`, "Tus-Resumable": "1.0.0", "Upload-Length": "10",
        "Upload-Metadata": "filename " + btoa("cube.fits"),
      };
      await fetch(server + "/api/v1/uploads", { method: "POST", headers });
      return "/account";
    },
  },
  { route: "/account/keep", button: /^Keep/, path: () => completedJob().then(at("/account")) },
  {
    route: "/login/program", button: "The code is the same: log in",
    async path() {
      const login = { sha256: "ab".repeat(32), machine: "laptop", scope: "jobs", days: 1 };
      const answer = await fetch(server + "/api/v1/login", { method: "POST", body: JSON.stringify(login) });
      return (await answer.json()).url;
    },
  },
  {
    route: "/codes/:code", button: "Run probe", path: at("/codes/probe"), isNew: true,
    fill: { text: "typed", seconds: "0.5", fail: true }, mistake: { seconds: "soon" },
  },
  { route: "/codes/:code/preview" }, // the script of the form above asks for it, and it changes nothing
  { route: "/jobs/:id/run", button: "Run", path: async () => (await draftJob()).path },
  {
    route: "/jobs/:id/notify", button: "Cancel",
    path: () => setWebhook("alice").then(() => draftJob({ NOTIFY: "webhook" })).then((job) => job.path),
  },
  {
    route: "/jobs/:id/share", button: "Create a link", path: sharing, isNew: true,
    fill: { days: "3" }, mistake: { days: "0" }, makes: /^Stop sharing/,
  },
  {
    route: "/jobs/:id/share", button: "Add user", path: sharing,
    fill: { user: "bob" }, mistake: { user: "nobody-here" }, makes: /^Stop sharing/,
  },
  {
    route: "/jobs/:id/public", button: "Make all this public", path: publishable, isNew: true,
    mistake: { files: "no such file" },
  },
  { route: "/jobs/:id/withdraw", button: "Withdraw the result", path: published },
  {
    route: "/cite/:id", button: "Keep all of them", path: async () => "/cite/" + (await completedJob()).id, isNew: true,
    fill: { days: "20" }, mistake: { days: "-1" },
  },
  {
    route: "/jobs/confirm", button: /^Delete/, path: async () => "/jobs/confirm?do=delete&job=" + (await draftJob()).id,
  },
  {
    route: "/sweeps/:name/keep", button: "Keep the files", mistake: { until: "2001-01-01" },
    fill: { until: new Date(Date.now() + 90 * 24 * 3600_000).toISOString().slice(0, 10) }, // the code allows a year
    async path() {
      const each = [{ name: "text", text: "a,b" }];
      await runSweep({ name: "forms", definition: "probe", values: { fail: ["true"] }, each, parallel: 1 }, alice);
      return "/sweeps/forms/keep";
    },
  },
  {
    route: "/sweeps/:name/share", button: "Add user", path: at("/sweeps/forms/share"), fill: { user: "bob" },
    mistake: { user: "nobody-here" }, makes: /^Stop sharing/,
  },
  {
    route: "/sweeps/:name/retry", button: /^Retry/, path: at("/sweeps/forms/retry"), isNew: true,
    fill: { seconds: "600" }, mistake: { seconds: "soon" },
  },
  { route: "/sweeps/:name/pause", button: "Pause", path: at("/sweeps/forms") },
  { route: "/sweeps/:name/resume", button: "Resume", path: at("/sweeps/forms") },
  { route: "/sweeps/:name/abort", button: "Abort the sweep", path: at("/sweeps/forms/abort") },
  { route: "/sweeps/:name/delete", button: "Delete the sweep", path: at("/sweeps/forms/delete") },
  { route: "/logout", button: "Log out", path: at("/help"), needsNoLogin: true },
];

const definition = (version) => `format = 1
name = "formed"
version = "${version}"
title = "Formed"
files = ["plot.py"]
run.command = ["true"]
output = [{ name = "out", main = true, file = "out.txt", content_type = "text/plain" }]
`;

let draft; // the address of its page

const ofOperator = [
  {
    route: "/admin/groups", button: "Add group", path: at("/admin/groups"), fill: { name: "radio", title: "Radio" },
    mistake: { name: "no name!" },
  },
  {
    route: "/admin/groups/:name", button: "Save", path: at("/admin/groups/radio"), fill: { title: "Radio astronomy" },
    mistake: { share: "much" }, meanwhile: { jobs: "7" },
  },
  {
    route: "/admin/users", button: "Add user", path: at("/admin/users"), fill: { name: "erin", "full-name": "Erin" },
    mistake: { name: "alice" },
  },
  {
    route: "/admin/users/:name", button: "Create a link to set a password", path: at("/admin/users/erin"),
  },
  {
    route: "/admin/users/:name", button: "Save", path: at("/admin/users/erin"), fill: { email: "erin@example.org" },
    mistake: { jobs: "0" }, meanwhile: { disabled: true },
  },
  {
    route: "/usage/budget", button: "Save", path: at("/usage/budget"), isNew: true,
    fill: { group: "radio", from: "2099-01", to: "2099-06", hours: "100" }, mistake: { hours: "many" },
  },
  {
    route: "/admin/sites/:site", button: "Save the rule", fill: { users: "alice" }, mistake: { groups: "no-such-group" },
    meanwhile: { groups: "radio" },
    path: () => call("operator", "POST", "/sites", { name: "formed" }).then(at("/admin/sites/formed")),
  },
  {
    route: "/site/:site", button: "Plan downtime", path: at("/site/observatory"), makes: "Cancel this downtime",
    fill: { start: "2099-01-01T08:00", end: "2099-01-02T08:00", reason: "New disks" }, mistake: { end: "2098-01-01T08:00" },
  },
  { route: "/site/:site", button: "Cancel this downtime", path: at("/site/observatory") },
  {
    route: "/announcement", button: "Save", path: at("/announcement"), fill: { text: "Cake at noon" },
    mistake: { until: "2001-01-01T00:00" }, meanwhile: { text: "Cake at noon", until: "2099-01-01T00:00" },
    after: () => call("operator", "PUT", "/announcement", { text: "" }),
  },
  {
    route: "/admin/alerts", button: "Save", path: () => setWebhook("operator").then(at("/admin")),
    fill: { alerts: { value: "webhook" } }, after: () => call("operator", "PUT", "/account/alerts", { alerts: "none" }),
  },
  {
    route: "/publish", button: "Publish", path: at("/publish?new=formed"), isNew: true,
    fill: { "text:definition.toml": definition("1") },
    mistake: { "text:definition.toml": "format = " },
  },
  {
    route: "/admin/codes/:code", button: "Save the rule", path: at("/admin/codes/formed"), fill: { users: "alice" },
    mistake: { groups: "no-such-group" }, meanwhile: { groups: "radio" },
  },
  {
    route: "/publish/:code/status", button: "Deprecate", path: at("/publish/formed@1"), fill: { reason: "too slow" },
    mistake: { reason: "" },
  },
  {
    route: "/publish/:code/sites", button: /^(Grant|Revoke) access/,
    async path(page) {
      await page.goto("/publish/formed@1");
      await page.getByRole("textbox", { name: "definition.toml", exact: true }).fill(definition("2"));
      await page.getByRole("button", { name: "Try as a draft" }).click();
      await page.getByRole("link", { name: "Edit the files" }).click();
      await page.waitForURL("**/publish/formed*");
      return (draft = page.url());
    },
  },
  {
    route: "/publish/:code/delete", button: "Delete the draft", path: () => draft + "/delete",
  },
];

const ofGuest = [
  { route: "/admin/diagnosis" }, // has only a secret, changes nothing, and exists only without a quorum
  {
    route: "/password", button: "Set the password", path: () => invite("frida"),
    fill: { password, again: password, tokens: true }, mistake: { again: "another long password" },
    after: (page) => page.context().clearCookies(),
  },
  {
    route: "/login", button: "Log in", path: at("/login"), fill: { username: "frida", password },
    mistake: { password: "a wrong password" },
  },
  {
    route: "/account/disconnect", button: /^Disconnect/,
    async path(page) {
      await page.goto("/account");
      await page.getByRole("link", { name: /^Connect/ }).click();
      await logInAtProvider(page, "frida");
      return "/account";
    },
  },
  {
    route: "/login/openid/callback", button: "This is me: connect",
    async path(page) {
      await page.context().clearCookies();
      await page.goto(await invite("gerda"));
      await page.getByRole("link", { name: "Log in with the observatory" }).click();
      await logInAtProvider(page, "gerda");
    },
  },
];

export const samples = [
  ...ofAlice.map((sample) => ({ user: "alice", ...sample })),
  ...ofOperator.map((sample) => ({ user: "operator", ...sample })),
  ...ofGuest,
];
