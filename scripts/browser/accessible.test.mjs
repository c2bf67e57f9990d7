// Every page can be used by everybody: with a screen reader, in light and dark, and on a phone.

import assert from "node:assert/strict";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";
import { abort, run, runSweep, servers, submit, sunspotsFile, waitFor } from "./jobs.mjs";

/** colours are the rules that depend on the theme. */
const colours = ["color-contrast", "link-in-text-block"];

async function makePublic(job) {
  const send = (method, below, more) => fetch(`${servers.open}/api/v1/jobs/${job.id}/public${below}`, {
    method, headers: { "Content-Type": "application/json" }, body: JSON.stringify({ author: "A. Lovelace", ...more }),
  });
  const { confirmation } = await (await send("POST", "/plan")).json();
  await send("PUT", "", { confirmation });
  return job.id;
}

/** makeJobs returns the addresses of one page of each kind, with something to see on it. */
async function makeJobs() {
  const completed = await run("periodogram", { series: await sunspotsFile(), RUNID: "Sunspots 1700–2008" });
  const failed = await waitFor(await submit("probe", { fail: "true", RUNID: "x".repeat(64) }), "ERROR");
  const sweep = await runSweep({ // one row fails, and its name cannot be broken into words
    name: "s".repeat(64), definition: "periodogram", values: { series: [`consort:${completed.id}/cleaned`] },
    rows: { columns: ["row", "max_period"], rows: [{ cells: ["good", "50"] }, { cells: ["r".repeat(64), "1"] }] },
  });
  const running = await waitFor(await submit("probe", { seconds: "900" }), "EXECUTING");
  const waiting = await submit("gpu");
  const [published, withdrawn] = [await makePublic(completed), await makePublic(await run("probe"))];
  await fetch(`${servers.open}/api/v1/jobs/${withdrawn}/public`, { method: "DELETE" });
  const pages = {
    "public result": `/public/${published}`, "plan of a public result": `/jobs/${published}/public`,
    "withdrawn result": `/public/${withdrawn}`,
    "codes": "/", "form": "/codes/periodogram", "form with an error": "/codes/periodogram?oversampling=200",
    "form, again": `/codes/periodogram?from=${completed.id}&max_period=50`,
    "account": "/account", "usage": "/usage?by=site", "jobs": "/jobs", "no job": "/jobs?search=nothing",
    "confirm": `/jobs/confirm?do=delete&job=${completed.id}&job=${failed.id}`,
    "completed": completed.path, "failed": failed.path, "running": running.path, "waiting": waiting.path,
    "filters": "/jobs?param=fail=true", "publish": "/publish", "admin": "/admin", "version": "/publish/probe",
    "sweep": `/sweeps/${sweep.id}`, "retry": `/sweeps/${sweep.id}/retry`,
    "form of a sweep": `/codes/periodogram?from=${sweep.id}&min_period.vary=on&min_period.list=2,3&form.name=next`,
    "not found": "/nothing", "help": "/help/users/sweeps", "programs": "/programs",
    "sites": "/sites",
    "users": "/admin/users", "group": "/admin/groups/users", "code of an operator": "/admin/codes/probe", "audit": "/admin/audit",
  };
  return { pages, end: () => Promise.all([running, waiting].map(abort)) };
}

/** tooWide names the elements that make a phone scroll sideways. */
async function tooWide(page) {
  await page.setViewportSize({ width: 360, height: 740 });
  const found = await page.evaluate(() => {
    for (const ran of document.querySelectorAll(".jobs td.num")) ran.textContent = "59 min 59 s"; // the widest time
    if (document.documentElement.scrollWidth <= innerWidth) return [];
    const wide = [...document.body.querySelectorAll("*")].filter((e) => e.getBoundingClientRect().right > innerWidth);
    return ["a phone scrolls sideways", ...wide.slice(-3).map((e) => e.outerHTML.slice(0, 200))];
  });
  await page.setViewportSize({ width: 1280, height: 720 });
  return found;
}

/** Problems collects what is wrong, and on which pages. */
class Problems {
  #where = new Map();

  add(problem, place) {
    this.#where.set(problem, [...(this.#where.get(problem) ?? []), place]);
  }

  check() {
    const all = [...this.#where].map(([problem, places]) => `${places.join("; ")}: ${problem}`);
    if (all.length > 0) throw new Error(all.join("\n"));
  }
}

play("all pages, with axe in light and dark, and on a phone", async (open) => {
  const { pages, end } = await makeJobs();
  const page = await open({ bypassCSP: true, expected: /status of 4(04|10)/ }); // axe needs to run its own script
  const problems = new Problems();
  for (const [name, path] of Object.entries(pages)) {
    await page.goto(path);
    for (const v of await violations(page)) problems.add(v, name);
    await page.emulateMedia({ colorScheme: "dark" });
    for (const v of await violations(page, colours)) problems.add(v, `${name}, dark`);
    await page.emulateMedia({ colorScheme: "light" });
    await page.evaluate(() => (document.documentElement.dataset.theme = "dark"));
    for (const v of await violations(page, colours)) problems.add(v, `${name}, dark by choice`);

    const wide = await tooWide(page);
    if (wide.length > 0) problems.add(wide.join("\n    "), name);
  }
  await end();
  problems.check();
});

play("the login page, with axe", async (open) => {
  const page = await open({ server: servers.guarded, path: "/login", bypassCSP: true });
  assert.deepEqual(await violations(page), []);
});

play("the account page of a user, with axe and on a phone", async (open) => {
  const alice = { server: servers.guarded, user: "alice" };
  await submit("probe", { RUNID: "Sunspots" }, alice);
  const page = await open({ ...alice, path: "/account", bypassCSP: true });
  assert.deepEqual(await violations(page), []);
  await page.emulateMedia({ colorScheme: "dark" });
  assert.deepEqual(await violations(page, colours), []);
  await page.emulateMedia({ colorScheme: "light" });
  assert.deepEqual(await tooWide(page), []);
});
