// Users see their own jobs only.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { abort, run, servers, submit, waitFor } from "./jobs.mjs";

const guarded = { server: servers.guarded };

play("a user logs in, and logs out", async (open) => {
  const page = await open({ ...guarded, path: "/jobs?phase=failed", expected: /status of 403/ });
  await page.getByLabel("User name").fill("alice");
  await page.getByLabel("Password").fill("wrong");
  await page.getByRole("button", { name: "Log in", exact: true }).click();
  await page.getByRole("alert").getByText("is wrong").waitFor();

  await page.getByText("Log in with an access token").click();
  await page.getByLabel("Access token").fill("wrong");
  await page.getByRole("button", { name: "Log in with the token" }).click();
  await page.getByRole("alert").getByText("not valid").waitFor();

  await page.getByLabel("Access token").fill("alice-token");
  await page.getByRole("button", { name: "Log in with the token" }).click();
  await page.waitForURL("**/jobs?phase=failed");
  await page.getByText("alice").waitFor();
  await page.getByRole("button", { name: "Log out" }).click();
  await page.waitForURL("**/login");
  await page.goBack();
  await page.getByLabel("User name").waitFor();
});

play("two users do not see each other's jobs", async (open) => {
  const alice = { ...guarded, user: "alice" };
  const done = await run("probe", { RUNID: "secret of alice", text: "eyes only" }, alice);
  const long = { seconds: "600", RUNID: "secret of alice" };
  const running = await waitFor(await submit("probe", long, alice), "EXECUTING");
  const hers = await open({ ...alice, path: done.path });
  await hers.getByRole("heading", { name: "secret of alice" }).waitFor();
  const result = await hers.getByRole("link", { name: "Download", exact: true }).first().getAttribute("href");
  await hers.goto(running.path);
  const stream = await hers.locator("body").getAttribute("data-live");

  // By address: the page of the job, a result, the live stream, the form with its values.
  const page = await open({ ...guarded, user: "bob", path: "/jobs", expected: /status of 40[34]/ });
  for (const path of [done.path, result, stream, `/codes/probe?from=${done.id}`]) {
    const answer = await page.request.get(path, { headers: { Accept: "text/html" } });
    assert.ok([403, 404].includes(answer.status()), `bob gets ${answer.status()} for ${path}`);
    assert.doesNotMatch(await answer.text(), /eyes only|secret of alice/);
  }
  await page.goto(`/jobs/confirm?do=delete&job=${done.id}`);
  await page.getByRole("heading", { name: "Nothing to delete" }).waitFor();
  const origin = { Origin: servers.guarded };
  await page.request.post("/jobs/confirm", { headers: origin, form: { do: "delete", job: done.id } });
  await waitFor(done, "COMPLETED");

  // In the list and its stream: her job is older than his, so it would appear first.
  await page.goto("/jobs");
  const other = await submit("probe", { RUNID: "second of alice" }, alice);
  const own = await submit("probe", { RUNID: "of bob" }, { ...guarded, user: "bob" });
  await page.locator(`#${own.id}`).waitFor();
  assert.equal(await page.locator(`#${done.id}, #${running.id}, #${other.id}`).count(), 0);
  await page.goto("/jobs?search=alice");
  await page.getByText("No job matches").waitFor();
  await abort(running);
});

play("a user shares a job by a link", async (open) => {
  const alice = { ...guarded, user: "alice" };
  const done = await run("probe", { RUNID: "shared by alice", text: "for everybody" }, alice);
  const page = await open({ ...alice, path: done.path, viewport: { width: 390, height: 600 } });
  await page.getByRole("link", { name: "Share…" }).click();
  await page.getByRole("button", { name: "Create a link" }).click();
  const link = page.getByLabel("New link");
  await link.waitFor();
  await page.waitForFunction(() => {
    const { top, bottom } = document.getElementById("new-link").getBoundingClientRect();
    return top >= 0 && bottom <= innerHeight;
  });

  const visitor = await open({ ...guarded, path: "/login" });
  await visitor.goto(await link.inputValue());
  await visitor.getByRole("heading", { name: "shared by alice" }).waitFor();
});
