// The owner of "consort dev" logs in through a tunnel, and then opens the page of another account on another port.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import http from "node:http";
import { join } from "node:path";
import { play } from "./browser.mjs";
import { listen, withDev, withFolder } from "./dev.mjs";

const privateHost = /^http:\/\/[a-z0-9]{26}\.localhost:/;
const expected = /request to another host|status of 40[13]/;

/** wantNothingAtOtherPort follows links from the owner's page to another program of the machine. */
async function wantNothingAtOtherPort(page) {
  const received = [];
  const port = await listen(http.createServer((request, answer) => {
    received.push(request.headers);
    answer.setHeader("Connection", "close").end("a notebook");
  }));

  const own = page.url();
  assert.match(own, privateHost);
  for (const host of ["127.0.0.1", "localhost"]) {
    await page.evaluate((address) => location.assign(address), `http://${host}:${port}/`);
    await page.getByText("a notebook").waitFor();
    await page.goto(own);
  }
  for (const headers of received) {
    assert.equal(headers.cookie, undefined, "another port has got a cookie");
    assert.doesNotMatch(JSON.stringify(headers), /\.localhost/, "another port has got the private host name");
  }
}

const statusAsOperator = (page) => page.evaluate(async () => (await fetch("/api/v1/users")).status);

play("the link of the owner gives nothing to other ports", (open) => withFolder(async (data) => {
  await withDev(data, [], async (server) => {
    const token = (await readFile(join(data, "coordinator/owner-token"), "utf8")).trim();
    const page = await open({ server, path: "/login/owner?token=" + token, expected });
    assert.equal(await statusAsOperator(page), 200);
    await wantNothingAtOtherPort(page);

    await page.goto(new URL("/codes/probe", page.url()).href);
    assert.doesNotMatch(await page.content(), /\.localhost/, "the snippets have the private host name");
    await page.getByRole("button", { name: "Run probe" }).click();
    await page.waitForURL(/\/jobs\/j/);
    await page.locator('#head [data-phase="COMPLETED"]').waitFor();
    assert.equal(await page.getByText("has no owner").count(), 0);

    const guest = await open({ server, path: "/codes/probe", expected });
    await guest.getByRole("button", { name: "Run probe" }).click();
    await guest.locator('#head [data-phase="COMPLETED"]').waitFor();
    await guest.getByText("This job has no owner, so it is in no list.").waitFor();
    await guest.goto("/jobs");
    await guest.getByText("The jobs of guests are in no list.").waitFor();
    await Promise.all([page.close(), guest.close()]);
  });
}));

play("a login with the token gives nothing to other ports, and ends with the server", (open) => withFolder(async (data) => {
  const token = "a-long-secret-of-the-owner";
  const flags = ["--token-file", join(data, "token")];
  await writeFile(flags[1], token, { mode: 0o600 });

  let page, cookie;
  await withDev(data, flags, async (server) => {
    page = await open({ server, path: "/jobs", expected });
    await page.getByText("Log in with an access token").click();
    await page.getByLabel("Access token").fill(token);
    await page.getByRole("button", { name: "Log in with the token" }).click();
    await page.getByRole("button", { name: "Log out" }).waitFor();
    await wantNothingAtOtherPort(page);

    cookie = (await page.context().cookies()).map((c) => `${c.name}=${c.value}`).join("; ");
    assert.equal((await fetch(server + "/api/v1/users", { headers: { cookie } })).status, 200);
    await page.close();
  });

  await withDev(data, flags, async (server) => {
    const { status } = await fetch(server + "/api/v1/users", { headers: { cookie } });
    assert.equal(status, 401, "the cookie that the next program at the port gets still works");
  });
}));

play("the login for a portal sets no cookie", (open) => withFolder(async (data) => {
  let consort;
  const port = await listen(http.createServer((_, answer) => {
    answer.setHeader("Connection", "close").setHeader("Content-Type", "text/html").end(`
      <script src="${consort}/embed.js"></script>
      <button onclick="Consort.logIn(['probe']).then((user) => this.textContent = 'Hello ' + user)">Log in</button>`);
  }));
  const portal = `http://127.0.0.1:${port}`;
  const token = "a-long-secret-of-the-owner";
  const flags = ["--token-file", join(data, "token"), "--config", join(data, "coordinator.toml")];
  await writeFile(flags[1], token, { mode: 0o600 });
  await writeFile(flags[3], `data = "${data}"\norigins = ["${portal}"]\n`, { mode: 0o600 });

  await withDev(data, flags, async (server) => {
    consort = server;
    const page = await open({ server: portal, expected });
    const [popup] = await Promise.all([page.waitForEvent("popup"), page.getByRole("button").click()]);
    await popup.getByText("Log in with an access token").click();
    await popup.getByLabel("Access token").fill(token);
    await popup.getByRole("button", { name: "Log in with the token" }).click();
    const allow = popup.getByRole("button", { name: "Allow" });
    await allow.waitFor();
    const ticket = new URL(popup.url()).searchParams.get("ticket");
    await allow.click().catch((error) => assert.match(error.message, /closed/));
    await page.getByText("Hello dev").waitFor();

    assert.deepEqual(await page.context().cookies(), [], "other ports would get these cookies");
    assert.equal(await page.evaluate(async () => (await globalThis.Consort.fetch("/api/v1/jobs")).status), 200);
    const headers = { cookie: `consort-session=${ticket}`, "Sec-Fetch-Site": "none" };
    const { status } = await fetch(`${server}/account?${new URLSearchParams({ ticket })}`, { headers });
    assert.equal(status, 401, "the ticket works outside the portal's login");
    await page.close();
  });
}));
