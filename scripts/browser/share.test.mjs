// Users share single jobs.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { run, servers } from "./jobs.mjs";

const guarded = { server: servers.guarded };
const alice = { ...guarded, user: "alice" };

play("a job is shared with a user", async (open) => {
  const job = await run("probe", { RUNID: "to read together", text: "shared words" }, alice);
  const hers = await open({ ...alice, path: job.path });
  await hers.getByRole("link", { name: "Share…" }).click();
  await hers.getByLabel("User", { exact: true }).fill("bob");
  await hers.getByRole("button", { name: "Add user" }).click();
  await hers.getByRole("cell", { name: "User bob", exact: true }).waitFor();

  const his = await open({ ...guarded, user: "bob", path: "/jobs", expected: /status of 404/ });
  assert.equal(await his.getByText("to read together").count(), 0);
  await his.getByLabel("Owners").selectOption("Shared with me");
  await his.getByRole("button", { name: "Filter" }).click();
  await his.getByRole("link", { name: "to read together" }).click();
  await his.getByText("shared by alice").waitFor();
  assert.equal(await his.getByRole("button", { name: /Delete|Abort|Run/ }).count(), 0);

  await hers.getByRole("button", { name: "Stop sharing: User bob" }).click();
  await hers.getByText("Only you, the operators and the auditors can read").waitFor();
  await his.reload();
  await his.getByRole("heading", { name: "Not found" }).waitFor();
});

play("a job is shared by a link", async (open) => {
  const job = await run("probe", { RUNID: "for everybody", text: "shared words" }, alice);
  const hers = await open({ ...alice, path: job.path });
  await hers.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await hers.getByRole("link", { name: "Share…" }).click();
  await hers.getByRole("button", { name: /Create a link/ }).click();
  const link = await hers.getByLabel("New link").inputValue();
  await hers.getByRole("button", { name: "Copy" }).click();
  await hers.getByRole("button", { name: "Copied" }).waitFor();
  assert.equal(await hers.evaluate(() => navigator.clipboard.readText()), link);

  const visitor = await open({ ...guarded, path: new URL(link).pathname + new URL(link).search, expected: /status of 40/ });
  await visitor.getByRole("heading", { name: "for everybody" }).waitFor();
  const secret = new URL(link).searchParams.get("key");
  assert.ok(!visitor.url().includes(secret) && !(await visitor.content()).includes(secret), "the page has the secret");
  const file = await visitor.getByRole("link", { name: "Download", exact: true }).first().getAttribute("href");
  assert.equal((await visitor.request.get(file)).status(), 200);

  await hers.getByRole("button", { name: /Stop sharing: Everybody/ }).click();
  await hers.getByText("Only you, the operators and the auditors can read").waitFor();
  await visitor.reload();
  await visitor.getByRole("button", { name: "Log in" }).first().waitFor();
});
