// Pages that stay open.

import { play } from "./browser.mjs";
import { abort, servers, submit, waitFor } from "./jobs.mjs";

/** setHidden does what a browser does with tabs in the background. Playwright keeps all tabs visible. */
const setHidden = (tab, hidden) => tab.evaluate((value) => {
  Object.defineProperty(document, "hidden", { configurable: true, value });
  document.dispatchEvent(new Event("visibilitychange"));
}, hidden);

const banner = (page) => page.getByRole("alert").filter({ hasText: "This page is out of date" });

// Browsers open at most six connections to a server, for all tabs together.
play("ten tabs of one browser", async (open) => {
  const tabs = [await open({ path: "/jobs" })];
  while (tabs.length < 10) {
    await setHidden(tabs.at(-1), true);
    tabs.push(await tabs[0].context().newPage());
    await tabs.at(-1).goto("/jobs");
  }

  const job = await submit("probe", { RUNID: "for ten tabs" });
  for (const tab of tabs) {
    await setHidden(tab, false);
    await tab.locator(`#${job.id}`).getByText("Completed").waitFor();
    await setHidden(tab, true);
  }
});

play("a page is live again after a restart of the server", async (open) => {
  const alice = { server: servers.guarded, user: "alice" };
  const job = await waitFor(await submit("probe", { seconds: "600" }, alice), "EXECUTING");
  const page = await open({ ...alice, path: "/jobs", expected: /ERR_|status of 50/ });
  await page.getByText("Live.", { exact: true }).waitFor();
  const answer = await fetch(process.env.CONSORT_RESTART, { method: "POST" });
  if (!answer.ok) throw new Error(`restart: ${await answer.text()}`);

  const late = await submit("probe", { RUNID: "after the restart" }, alice);
  await page.locator(`#${late.id}`).waitFor();
  await page.getByText("Live.", { exact: true }).waitFor();
  await page.locator(`#${job.id}`).getByText("Running").waitFor();
  await abort(job);
  await page.locator(`#${job.id}`).getByText("Aborted", { exact: true }).waitFor();
});

play("durations grow, and an error of a proxy does not end live updates", async (open) => {
  const job = await waitFor(await submit("probe", { seconds: "600" }), "EXECUTING");
  const page = await open({ expected: /status of 503/ });
  let isDown = true;
  await page.route("**/live?*", (route) => (isDown ? route.fulfill({ status: 503 }) : route.continue()));
  await page.goto(job.path);
  await banner(page).waitFor();

  const duration = page.locator("#head [data-since]");
  const before = await duration.textContent();
  await duration.filter({ hasNotText: before }).waitFor();
  isDown = false;
  await page.getByText("Live.", { exact: true }).waitFor();
  await banner(page).waitFor({ state: "detached" });
  await abort(job);
  await page.locator("#head").getByText("Aborted", { exact: true }).waitFor();
});

/** openWithStream opens a page whose clock and event stream the test controls. send(name) lets an event arrive. */
async function openWithStream(open, options, path) {
  const page = await open(options);
  await page.clock.install();
  await page.addInitScript(() => {
    window.EventSource = class extends EventTarget {
      constructor() {
        super();
        window.stream = this;
      }
      close() {}
    };
  });
  await page.goto(path);
  await page.waitForFunction(() => window.stream);
  const send = (name) => page.evaluate((type) => window.stream.dispatchEvent(new Event(type)), name);
  await send("alive");
  return { page, send };
}

play("a page whose server hangs stops claiming health", async (open) => {
  const { page, send } = await openWithStream(open, { server: servers.guarded, user: "operator" }, "/admin");
  const health = page.getByText("1 of 1 answer");
  await page.evaluate(() => window.stream.onerror());
  await page.clock.runFor(3000);
  if (await banner(page).count() > 0) throw new Error("an ordinary reconnect shows the banner");
  await send("alive");
  await health.waitFor();

  await page.clock.runFor(20_000);
  await banner(page).getByText(/The last news came at [-\d]+ [:\d]+ UTC/).waitFor();
  await health.waitFor({ state: "hidden" });
  await page.getByText("Checked, and no problem found").waitFor({ state: "hidden" });
  await send("alive");
  await banner(page).waitFor({ state: "detached" });
  await health.waitFor();
});

play("a page whose server has no quorum says so", async (open) => {
  const { page, send } = await openWithStream(open, {}, "/sites");
  await page.locator("#summary").waitFor();
  await send("no-quorum");
  await page.clock.runFor(7000);
  await banner(page).getByText("lost its quorum").waitFor();
  await page.locator("#summary").waitFor({ state: "hidden" });
});
