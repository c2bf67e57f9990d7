// A code that is driven by a file, and results that are read in the page.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { violations } from "./axe.mjs";
import { play } from "./browser.mjs";
import { servers, submit, tokens } from "./jobs.mjs";

/** blocked matches what the browser says about a frame without scripts and requests. */
const blocked = /sandbox|from-the-report/;

const hasLoaded = (image) => image.evaluate((img) => img.decode().then(() => true));

play("a user edits the example, corrects a mistake, and reads the report", async (open) => {
  const page = await open({ path: "/codes/driven", expected: blocked });
  const text = page.getByLabel("Text of model");
  await text.fill("name: quasar\nindex: steep\n");
  await page.getByText("Line 2: index: must be of type number, not string.").waitFor();
  assert.deepEqual(await violations(page), []);

  await page.getByRole("button", { name: "Restore the example" }).click();
  await page.getByText("Valid.").waitFor();
  assert.equal(await text.inputValue(), "name: blazar\nindex: 2.6\n");
  await text.fill("name: quasar\nindex: 2.6\n");
  await page.getByText("You changed line 1.").waitFor();

  const answered = [];
  page.context().on("response", (answer) => answered.push(answer.url()));
  await page.getByRole("button", { name: "Run driven" }).click();
  await page.locator("#result-report iframe").scrollIntoViewIfNeeded();
  const report = page.frameLocator("#result-report iframe");
  await report.getByText("name: quasar").waitFor();
  await report.getByRole("heading", { name: "Report" }).waitFor();
  assert.equal(await report.locator("h1").evaluate((h) => getComputedStyle(h).color), "rgb(0, 128, 0)");
  assert.equal(await report.getByAltText("circle").evaluate((img) => img.naturalWidth), 80);

  const pictures = page.locator(".gallery img, .spectrum");
  assert.equal(await pictures.count(), 4);
  for (const picture of await pictures.all()) {
    await picture.scrollIntoViewIfNeeded();
    assert.ok(await hasLoaded(picture));
  }
  assert.deepEqual(answered.filter((url) => url.includes("from-the-report")), []);
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "a phone scrolls sideways");

  await page.getByRole("link", { name: "Run again with changes" }).click();
  assert.equal(await text.inputValue(), "name: quasar\nindex: 2.6\n");
});

const tryExample = (page) => page.getByRole("button", { name: "Try the example" }).click();

async function showsExample(page) {
  await page.getByRole("heading", { name: "Example", exact: true }).waitFor();
  await page.getByRole("link", { name: "example.yaml" }).first().waitFor();
}

for (const javaScriptEnabled of [true, false]) {
  play(`Try the example keeps what was typed, ${javaScriptEnabled ? "with" : "without"} JavaScript`, async (open) => {
    const page = await open({ path: "/codes/driven", javaScriptEnabled, expected: blocked });
    await page.getByLabel("Text of model").fill("name: mine\n");
    const [tab] = await Promise.all([page.context().waitForEvent("page"), tryExample(page)]);
    await showsExample(tab);
    assert.equal(await page.getByLabel("Text of model").inputValue(), "name: mine\n");
  });
}

play("Try the example replaces an untouched form, but not one that was sent", async (open) => {
  const page = await open({ path: "/codes/driven", expected: new RegExp(`${blocked.source}|status of 422`) });
  await tryExample(page);
  await showsExample(page);

  await page.goto("/codes/driven");
  await page.getByLabel("Text of model").fill("index: steep\n");
  await page.getByText("must be of type number").waitFor(); // this moves the button
  await page.getByRole("button", { name: "Run driven" }).click();
  await page.getByRole("alert").waitFor();
  const [tab] = await Promise.all([page.context().waitForEvent("page"), tryExample(page)]);
  await showsExample(tab);
});

play("the frame shows a document of a user who is logged in", async (open) => {
  const input = new File(["<h1>Only for alice</h1>"], "report.html", { type: "text/html" });
  const job = await submit("probe", { input, PHASE: undefined }, { server: servers.guarded, user: "alice" });
  const page = await open({ server: servers.guarded, user: "alice", path: job.path, expected: blocked });
  await page.frameLocator("iframe").getByText("Only for alice").waitFor();

  const headers = { Authorization: `Bearer ${tokens.alice}` }; // other plays count her jobs
  assert.equal((await fetch(job.url, { method: "DELETE", headers, redirect: "manual" })).status, 303);
});

play("the page says that TOPCAT has refused a table", async (open) => {
  const page = await open({ path: "/codes/driven", expected: blocked });
  const struct = (name, value) => `<struct><member><name>${name}</name><value>${value}</value></member></struct>`;
  const answers = { // of an invented hub
    "register": struct("samp.private-key", "key"),
    "getSubscribedClients": struct("c1", "<struct/>"),
    "callAndWait": struct("samp.status", "samp.error"),
  };
  await page.context().route("http://localhost:21012/", (route) => {
    const value = answers[route.request().postData().match(/samp\.webhub\.(\w+)/)[1]] ?? "";
    return route.fulfill({
      headers: { "Access-Control-Allow-Origin": "*" },
      body: `<methodResponse><params><param><value>${value}</value></param></params></methodResponse>`,
    });
  });
  await tryExample(page);
  await page.locator("#result-spectrum").waitFor();
  await page.reload(); // so that no live update replaces the result
  await page.locator("#result-spectrum [data-samp]")
    .evaluate((file) => void Object.assign(file.dataset, { samp: "table.load.stil", format: "parquet" }));
  await page.getByRole("button", { name: "Send to TOPCAT" }).click();
  await page.getByRole("button", { name: "No program can open it" }).waitFor();
});

/** withScript starts a "consort dev" that knows the user's key, in a folder with a script that draws a figure. */
async function withScript(steps) {
  const program = process.env.CONSORT_PROGRAM;
  const home = await mkdtemp(join(tmpdir(), "consort-script-"));
  const options = { cwd: join(home, "work"), env: { PATH: process.env.PATH, HOME: home } };
  const figure = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 4 3" width="640" height="480"><circle r="2"/></svg>';
  await mkdir(options.cwd);
  await writeFile(join(options.cwd, "draw.sh"), `seq 200; touch $(seq 12); echo '${figure}' > trace.svg\n`);

  const dev = execFile(program, ["dev", "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0"], options);
  const ended = once(dev, "exit");
  try {
    const [ready] = await once(dev.stdout, "data");
    options.env.CONSORT_SERVER = /http=(\S+)/.exec(ready)[1];
    await steps(options.env.CONSORT_SERVER, (line) => promisify(execFile)(program, line.split(" "), options));
  } finally {
    dev.kill("SIGINT");
    await ended;
    await rm(home, { recursive: true });
  }
}

play("a long command and its figure fit the screen, and a page only repeats it", (open) => withScript(async (server, consort) => {
  await consort("run --detach draw.sh --walkers 64 --steps 100000 --model broken-power-law --prior wide-gaussian");
  await consort("job wait --definition draw.sh");
  await consort("run --name drawn --each a=7 draw.sh {a}");

  const page = await open({ server });
  const overflow = () => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  for (const screen of [{ width: 1280, height: 720 }, { width: 390, height: 844 }]) {
    await page.setViewportSize(screen);
    await page.goto("/jobs?definition=draw.sh");
    assert.ok(await overflow() <= 0, `the list must fit ${screen.width} px`);
    const name = await page.locator("#rows .name", { hasText: "draw.sh '{a}'" }).boundingBox();
    assert.ok(name.width > 140, `the sweep and its command need more than ${name.width} px`);

    await page.getByRole("link", { name: "draw.sh --walkers" }).click();
    const figure = page.getByAltText("The figure trace.svg");
    await hasLoaded(figure);
    const box = await figure.boundingBox();
    assert.ok(box.width > screen.width / 3 && box.y + box.height <= screen.height,
      `the figure must be large and on the first screen: ${JSON.stringify(box)}`);
    assert.ok(await overflow() <= 0, `the job must fit ${screen.width} px`);
  }
  assert.deepEqual(await violations(page), []);

  await page.goto("/jobs?label=drawn*");
  await page.locator("#rows a").first().click();
  await page.getByRole("link", { name: "Run again", exact: true }).click();
  await page.getByText("The command, its values and its files are signed.").waitFor();
  assert.equal(await page.locator("#code-form input:visible").count(), 1, "only the label is offered");
  await page.getByRole("button", { name: "Run draw.sh" }).click();
  await page.getByAltText("The figure trace.svg").waitFor();
  await page.goto("about:blank"); // before the server stops
}));
