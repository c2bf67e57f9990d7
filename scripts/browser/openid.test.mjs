// Users log in at an OpenID Connect provider; see provider.mjs for the people there.

import assert from "node:assert/strict";
import { play } from "./browser.mjs";
import { servers } from "./jobs.mjs";

const guarded = { server: servers.guarded, expected: /request to another host|status of 40[134]|favicon/ };

/** logIn logs a person in at the provider. It returns the cookies that the browser has during the login. */
async function logIn(page, name) {
  await page.getByRole("link", { name: "Log in with the observatory" }).click();
  await page.getByRole("heading", { name: "Observatory login" }).waitFor();
  const cookies = await page.context().cookies(servers.guarded);
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Sign in" }).click();
  return cookies;
}

play("a new user logs in at the provider and submits a job", async (open) => {
  const page = await open({ ...guarded, path: "/codes/probe" });
  if (!page.url().includes("/login")) await page.getByRole("link", { name: "Log in" }).click();
  await logIn(page, "ada");
  await page.waitForURL("**/codes/probe");
  await page.getByRole("banner").getByText("ada").waitFor();
  await page.getByRole("button", { name: "Run" }).click();
  await page.waitForURL("**/jobs/*");
  await page.getByText("Completed").first().waitFor();

  // Her session is revoked, for example on another machine. The next click asks for a login.
  const api = page.context().request;
  const { tokens } = await (await api.get("/api/v1/tokens")).json();
  assert.equal(tokens.filter((token) => token.login === "openid").length, 1);
  for (const { id } of tokens) {
    assert.equal((await api.delete(`/api/v1/tokens/${id}`, { headers: { Origin: servers.guarded } })).status(), 204);
  }
  await page.getByRole("link", { name: "Jobs", exact: true }).click();
  await page.waitForURL("**/login?next=%2Fjobs");
});

play("wrong identities are refused", async (open) => {
  const page = await open({ ...guarded, path: "/login" });
  for (const [name, problem] of [
    ["late", "This login attempt is no longer valid; log in again."],
    ["stray", "The login server sent an invalid identity"],
    ["forger", "The login server sent an invalid identity"],
    ["bob", "No account on this server is connected"],
  ]) {
    await logIn(page, name);
    await page.getByRole("alert").getByText(problem).waitFor();
    assert.equal(await page.getByRole("button", { name: "Log out" }).count(), 0);
    await page.context().clearCookies();
  }

  // An address that the provider has not verified does not lead to the account with this address.
  await logIn(page, "mallory");
  await page.getByRole("banner").getByText("mallory").waitFor();
});

play("a login cannot be used twice", async (open) => {
  const page = await open({ ...guarded, path: "/login" });
  const [callback, cookies] = await Promise.all([
    page.waitForRequest("**/login/openid/callback?*"), logIn(page, "ada"),
  ]);
  await page.getByRole("button", { name: "Log out" }).click();
  await page.waitForURL("**/login");

  await page.goto(callback.url()); // without the cookie
  await page.getByRole("alert").getByText("This login attempt is no longer valid; log in again.").waitFor();
  await page.context().addCookies(cookies);
  await page.goto(callback.url()); // the provider refuses the code
  await page.getByRole("alert").getByText("This login attempt is no longer valid; log in again.").waitFor();
});
