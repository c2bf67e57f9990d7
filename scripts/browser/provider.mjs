// A real OpenID Connect provider for tests, with its own login page. It listens on a free port of this machine and prints
// its issuer. The password of each person is "secret".
//
// Some people get a wrong ID token, whose signature is right where possible. So a play can try each of them.

import { createServer } from "node:http";
import { decodeJwt, exportJWK, generateKeyPair, SignJWT } from "jose";
import { Provider } from "oidc-provider";

const people = {
  ada: { name: "Ada Lovelace", email: "ada@example.org", email_verified: true },
  frida: {}, // she and gerda connect these logins to their accounts
  gerda: { wrong: (claims) => ({ ...claims, auth_time: undefined }) }, // so she must confirm it
  bob: { preferred_username: "bob" }, // there is another bob at the coordinator
  mallory: { email: "alice@example.org", email_verified: false },
  late: { wrong: (claims) => ({ ...claims, exp: claims.iat - 60 }) },
  stray: { wrong: (claims) => ({ ...claims, aud: "another-client" }) },
  forger: { wrong: (claims) => claims, foreignKey: true },
};

const [own, foreign] = await Promise.all([1, 2].map(() => generateKeyPair("RS256", { extractable: true })));
const server = createServer();
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
const issuer = `http://127.0.0.1:${server.address().port}`;

const provider = new Provider(issuer, {
  clients: [{
    client_id: "consort",
    client_secret: "client-secret",
    application_type: "native", // so that the port of the coordinator does not matter
    redirect_uris: ["http://127.0.0.1/login/openid/callback"],
    response_types: ["code"],
    grant_types: ["authorization_code"],
    token_endpoint_auth_method: "client_secret_basic",
  }],
  jwks: { keys: [{ ...await exportJWK(own.privateKey), kid: "own", alg: "RS256", use: "sig" }] },
  cookies: { keys: ["only for tests"] },
  claims: { openid: ["sub"], profile: ["name", "preferred_username"], email: ["email", "email_verified"] },
  features: { devInteractions: { enabled: false } },
  interactions: { url: (_, interaction) => `/log-in/${interaction.uid}` },
  pkce: { required: () => true },
  findAccount: (_, id) => ({
    accountId: id,
    claims: () => ({ sub: id, preferred_username: id, ...people[id] }),
  }),
  loadExistingGrant: agree,
});

/** agree gives the client what it asks for, without another page. */
async function agree(ctx) {
  const { client, session, params } = ctx.oidc;
  const grant = new provider.Grant({ clientId: client.clientId, accountId: session.accountId });
  grant.addOIDCScope(params.scope);
  await grant.save();
  return grant;
}

// Replaces the ID tokens of people with wrong ones.
provider.use(async (ctx, next) => {
  await next();
  if (!ctx.body?.id_token) return;
  const claims = decodeJwt(ctx.body.id_token);
  const person = people[claims.sub];
  if (!person.wrong) return;
  const key = (person.foreignKey ? foreign : own).privateKey;
  const token = new SignJWT(person.wrong(claims)).setProtectedHeader({ alg: "RS256", kid: "own" });
  ctx.body = { ...ctx.body, id_token: await token.sign(key) };
});

const page = (problem) => `<!doctype html><html lang="en"><title>Observatory login</title><h1>Observatory login</h1>
<p role="alert">${problem}</p>
<form method="post"><label>Name <input name="name"></label> <label>Password <input name="password" type="password"></label>
<button>Sign in</button></form></html>`;

/** logIn shows the login page and handles its form. */
async function logIn(request, response) {
  let body = "";
  for await (const part of request) body += part;
  const form = new URLSearchParams(body);
  const name = form.get("name");
  if (Object.hasOwn(people, name) && form.get("password") === "secret") {
    // A native client needs a consent each time.
    await provider.interactionFinished(request, response, { login: { accountId: name }, consent: {} });
    return;
  }
  response.setHeader("Content-Type", "text/html");
  response.end(page(name ? "Wrong name or password" : ""));
}

const answer = provider.callback();
server.on("request", (request, response) => {
  if (!request.url.startsWith("/log-in/")) return answer(request, response);
  return logIn(request, response).catch((error) => response.writeHead(400).end(String(error)));
});
console.log(issuer);
