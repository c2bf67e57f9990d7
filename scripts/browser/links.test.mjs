// Every link that a reader is shown works for that reader.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { withDev, withFolder } from "./dev.mjs";
import { run, runSweep, servers, submit, tokens, waitFor } from "./jobs.mjs";

const guarded = { server: servers.guarded };
const alice = { ...guarded, user: "alice" };

/** Of how many pages of one kind all links are followed. */
const pagesOfKind = 2;

/** The test reports failed requests itself, with the page that has the link. */
const expected = /Failed to load resource/;

/** makeJobs runs a job that uses a result of an earlier one, and a job that fails. */
async function makeJobs(as) {
  const failing = submit("probe", { fail: "true" }, as).then((job) => waitFor(job, "ERROR"));
  const earlier = await run("probe", { text: "first", input: new File(["data"], "data.txt") }, as);
  const later = await run("probe", { text: "second", input: `consort:${earlier.id}/answer` }, as);
  return { earlier, later, failed: await failing };
}

async function callAsAlice(method, path, body) {
  const headers = { Authorization: `Bearer ${tokens.alice}`, "Content-Type": "application/json" };
  const answer = await fetch(`${servers.guarded}/api/v1${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await answer.text();
  assert.ok(answer.ok, `${method} ${path}: got status ${answer.status}: ${text}`);
  return text && JSON.parse(text);
}

/** makeWork makes the jobs of alice, and a sweep of which one row fails. Bob and the links open only a part of them. */
async function makeWork() {
  const { earlier, later, failed } = await makeJobs(alice);
  const sweep = await runSweep({
    name: "linked", definition: "probe", values: { input: [`consort:${earlier.id}/answer`] },
    each: [{ name: "fail", text: "false,true" }],
  }, alice);
  await callAsAlice("PATCH", `/sweeps/${sweep.id}/sharing`, { addUsers: ["bob"] });

  const links = [];
  for (const job of [later, failed]) links.push((await callAsAlice("POST", `/jobs/${job.id}/links`, {})).url);
  return { jobs: [earlier, later, failed], links, sweep: `/sweeps/${sweep.id}` };
}

let made;
const work = () => (made ??= makeWork());

/** load runs in a page, and so has its cookies. It requests an address as a click does, but reads no large file. */
async function load(address) {
  const answer = await fetch(address, { headers: { Accept: "text/html,*/*;q=0.8" } });
  const type = /^(text\/html|image\/svg\+xml)/.exec(answer.headers.get("Content-Type"))?.[1];
  if (!type) await answer.body?.cancel();
  return { status: answer.status, url: answer.url, type, text: type ? await answer.text() : "" };
}

/** read returns the ids of a document, and where its links, images and the buttons of its GET forms lead. */
function read({ url, type, text }) {
  const doc = new DOMParser().parseFromString(text, type);
  const links = [];
  const add = (element, target) => links.push({ target: target.href, isInMenu: !!element.closest("header, footer") });

  for (const element of doc.querySelectorAll("a[*|href], img[src], iframe[src]")) {
    const address = element.getAttribute("href") ?? element.getAttribute("xlink:href") ?? element.getAttribute("src");
    add(element, new URL(address, url));
  }
  for (const button of doc.querySelectorAll("button:not([type=button])")) {
    if (button.form?.method !== "get" || button.disabled) continue;
    const target = new URL(button.getAttribute("formaction") ?? button.form.getAttribute("action") ?? "", url);
    target.search = new URLSearchParams(new FormData(button.form, button));
    add(button, target);
  }
  return { links, ids: [...doc.querySelectorAll("[id]")].map((element) => element.id) };
}

/** kindOf returns what similar addresses have in common. The pages of each job in known are kinds of their own. */
function kindOf(address, known) {
  const { pathname, searchParams } = new URL(address);
  const path = pathname.replace(/^\/help\/.*/, "/help/…").replace(/\b[a-z]0[0-9a-z]{20,}/g, "ID");
  if (searchParams.has("ID")) return path + searchParams.get("ID").split(":")[0];
  if (searchParams.size > 0) return `${path}?${searchParams.get("do") ?? ""}`;
  return path + (known.find((id) => pathname.includes(id)) ?? "");
}

/**
 * followLinks follows all links of the pages that a reader reaches from some addresses. It fails if one is broken, and
 * returns the paths of the pages. mayAskForLogin decides about a link of a page that is redirected to the login. The
 * manual is the same for everybody, so only a reader with readsManual follows the links within it.
 */
async function followLinks(page, starts, jobs, { mayAskForLogin = () => false, readsManual = false } = {}) {
  const { origin } = new URL(page.url());
  const parser = await page.context().newPage(); // it has no content security policy
  const answers = new Map();
  const get = (address) => answers.getOrInsertComputed(address, async () => {
    const answer = await page.evaluate(load, address);
    return { ...answer, ...(answer.type && (await parser.evaluate(read, answer))) };
  });

  const problems = new Set();
  const pagesByKind = new Map();
  const queue = [{ url: "the start", links: starts.map((start) => ({ target: new URL(start, origin).href })) }];
  const follow = async (from, link) => {
    const [address, fragment] = link.target.split("#");
    const answer = await get(address);
    const isLogin = (url) => new URL(url).pathname === "/login";
    const fail = (why) => problems.add(`${from.url}: the link to ${link.target} ${why}`);
    if (answer.status >= 400) return fail(`gives status ${answer.status}`);
    if (isLogin(answer.url)) return isLogin(address) || mayAskForLogin(from, link) || fail("asks for a login");
    if (fragment && !answer.ids?.includes(decodeURIComponent(fragment))) fail("has a fragment that the page lacks");
    return answer;
  };

  for (const from of queue) {
    const own = from.links.filter((link) => link.target.startsWith(origin + "/"));
    for (const answer of await Promise.all(own.map((link) => follow(from, link)))) {
      if (!answer.links || (!readsManual && new URL(answer.url).pathname.startsWith("/help"))) continue;
      const seen = pagesByKind.getOrInsert(kindOf(answer.url, jobs.map((job) => job.id)), new Set());
      if (seen.has(answer.url) || seen.size === pagesOfKind) continue;
      seen.add(answer.url);
      queue.push(answer);
    }
  }
  assert.deepEqual([...problems], [], "want no broken link");
  return queue.slice(1).map(({ url }) => new URL(url).pathname);
}

/** wantReached checks that the links have led to the pages that matter. */
function wantReached(paths, ...wanted) {
  assert.deepEqual(wanted.filter((path) => !paths.includes(path)), [], "no link has led to these pages");
}

/** pagesOf returns the page of a job, and the two that its provenance links to. */
const pagesOf = (job) => [job.path, `/cite/${job.id}`, `/rest/probe/${job.id}/provsvg`];

play("the links of an owner", async (open) => {
  const { jobs, sweep } = await work();
  const page = await open({ ...alice, path: "/help", expected });
  const reached = await followLinks(page, ["/", sweep, ...jobs.map((job) => job.path)], jobs, { readsManual: true });
  wantReached(reached, ...pagesOf(jobs[1]), "/jobs/confirm", "/codes/probe", "/account", "/provsap");
});

play("the links of a reader who has only a link", async (open) => {
  const { jobs, links } = await work();
  const page = await open({ ...guarded, path: "/help", expected });
  const mayAskForLogin = (from, link) => link.isInMenu || !jobs.some((job) => from.url.includes(job.id));
  wantReached(await followLinks(page, links, jobs, { mayAskForLogin }), ...pagesOf(jobs[1]), jobs[2].path);
});

play("the links of a user with a link and a shared sweep", async (open) => {
  const { jobs, links, sweep } = await work();
  const page = await open({ ...guarded, user: "bob", path: "/help", expected });
  wantReached(await followLinks(page, [...links, sweep], jobs), ...pagesOf(jobs[1]), sweep);
});

play("the links of a guest", (open) => withFolder((data) => withDev(data, [], async (server) => {
  const { later, failed, earlier } = await makeJobs({ server });
  const page = await open({ server, path: "/help", expected });
  wantReached(await followLinks(page, ["/", later.path, failed.path], [earlier, later, failed]), ...pagesOf(later));
  await page.close();
})));

play("the links of an operator", async (open) => {
  const { jobs, sweep } = await work();
  const page = await open({ ...guarded, user: "operator", path: "/help", expected });
  const reached = await followLinks(page, ["/", sweep, ...jobs.map((job) => job.path)], jobs);
  wantReached(reached, ...pagesOf(jobs[1]), "/admin", "/admin/users", "/admin/audit", "/publish");
});
