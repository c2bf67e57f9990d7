// Calls the server, with the token that the user has given to this page. It never sends cookies.

const script = document.currentScript ?? document.querySelector('script[src*="/embed.js"]'); // a module has none

/** The address of Consort, without a final slash. */
export const server = new URL(".", (script as HTMLScriptElement).src).href.slice(0, -1);

/** PortalToken is a portalToken of package web. */
interface PortalToken { token: string; user: string; codes: string[] }

/** loginEvent is sent to the document after each login and logout. */
export const loginEvent = "consort-login";

const storageKey = `consort ${server}`;
let portalToken: PortalToken | null = null;
try {
  portalToken = JSON.parse(sessionStorage.getItem(storageKey) ?? "null");
} catch {
  // The browser allows no storage, so a login lasts until the page is left.
}

function setPortalToken(next: PortalToken | null): void {
  portalToken = next;
  try {
    sessionStorage.setItem(storageKey, JSON.stringify(next));
  } catch {
    // as above
  }
  document.dispatchEvent(new CustomEvent(loginEvent, { detail: { user: user() } }));
}

/** loginHeaders returns the headers for a request that this module does not send. */
export const loginHeaders = (): Record<string, string> =>
  portalToken ? { Authorization: `Bearer ${portalToken.token}` } : {};

/** user returns the name of the user who is logged in, or null. */
export const user = (): string | null => portalToken?.user ?? null;

/**
 * logIn asks the user, in a window of Consort, for a token: for some codes, the codes of some jobs, and those of all
 * forms of the page. It returns the user's name. Browsers open the window only right after a click.
 */
export function logIn(codes: string[] = [], jobs: string[] = []): Promise<string> {
  const forms = [...document.querySelectorAll("consort-form")].map((form) => form.getAttribute("code") ?? "");
  const all = new Set([...codes, ...forms, ...(portalToken?.codes ?? [])]);
  const query = new URLSearchParams({ origin: location.origin, codes: [...all].join(), jobs: jobs.join() });
  const popup = open(`${server}/login/portal?${query}`, "_blank", "popup,width=520,height=680");
  if (!popup) return Promise.reject(new Error("the browser blocked the login window; allow pop-ups and try again"));

  return new Promise((resolve, reject) => {
    const listening = new AbortController();
    const watch = setInterval(() => {
      if (!popup.closed) return;
      clearInterval(watch);
      listening.abort();
      reject(new Error("the login was not finished"));
    }, 500);
    addEventListener("message", ({ source, origin, data }) => {
      if (source !== popup || origin !== new URL(server).origin || !data?.consort) return;
      setPortalToken(data.consort);
      resolve(data.consort.user);
      popup.close();
    }, { signal: listening.signal });
  });
}

/** logOut revokes the token of this page. The user stays logged in at Consort itself. */
export async function logOut(): Promise<void> {
  if (!portalToken) return;
  const answer = await request("/api/v1/tokens/this", { method: "DELETE" });
  if (answer.status === 401) return;
  await check(answer);
  setPortalToken(null);
}

/** Problem is a refusal by the server. Its status is 0 if there was no answer. */
export class Problem extends Error {
  constructor(
    message: string, readonly status = 0, readonly errors: { name: string; message: string }[] = [], readonly code = "",
  ) {
    super(message);
  }
}

/** unreachable is all that a browser lets a script know about a network error, or an origin that is not listed. */
const unreachable = () => new Problem(`there is no response from ${server}. Either the connection failed, or its ` +
  `operator has not listed ${location.origin} in the origins setting, or other pages may not call this path`);

/** request is fetch for a path or URL of the server, with the token. It forgets a token that has ended. */
export async function request(path: string, options: RequestInit = {}, anonymous = false): Promise<Response> {
  const url = new URL(path.startsWith("/") ? server + path : path, server + "/").href;
  if (!url.startsWith(server + "/")) throw new Error(`${url} is not an address of ${server}, so it gets no token`);
  const headers = new Headers(options.headers);
  const used = anonymous ? null : portalToken;
  if (used) headers.set("Authorization", `Bearer ${used.token}`);
  const answer = await fetch(url, { ...options, headers, credentials: "omit" }).catch((error) => {
    throw options.signal?.aborted ? error : unreachable();
  });
  forgetIfEnded(used, answer.status);
  return answer;
}

function forgetIfEnded(used: PortalToken | null, status: number): void {
  if (status === 401 && used && used === portalToken) setPortalToken(null);
}

/** check returns an answer, or throws its Problem. */
async function check(answer: Response): Promise<Response> {
  if (answer.ok) return answer;
  const { detail, errors, code } = await answer.json().catch(() => ({})); // a proxy sends no JSON
  throw new Problem(detail ?? `the server answered with status ${answer.status}`, answer.status, errors ?? [], code);
}

const accept = "application/json, application/problem+json, */*";

/** call is request, but throws a Problem for an error. */
export async function call(path: string, options: RequestInit = {}, anonymous = false): Promise<Response> {
  return check(await request(path, { ...options, headers: { Accept: accept } }, anonymous));
}

/** upload is call for a POST with progress, which fetch cannot report. */
export function upload(
  path: string, body: FormData, key: string, signal: AbortSignal, progress: (sent: number, total: number) => void,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const sending = new XMLHttpRequest();
    const used = portalToken;
    sending.open("POST", server + path);
    sending.setRequestHeader("Idempotency-Key", key);
    if (used) sending.setRequestHeader("Authorization", `Bearer ${used.token}`);
    sending.upload.onprogress = (event) => progress(event.loaded, event.total);
    sending.onerror = () => reject(unreachable());
    sending.onabort = () => reject(signal.reason);
    sending.onload = () => {
      forgetIfEnded(used, sending.status);
      resolve(check(new Response(sending.responseText, { status: sending.status })));
    };
    signal.addEventListener("abort", () => sending.abort());
    sending.send(body);
  });
}
