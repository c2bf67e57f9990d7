// Sends tables and images to programs on the user's machine, such as TOPCAT and Aladin. They meet at a hub, which
// programs of the virtual observatory bring with them (SAMP 1.3, section 5: the web profile).

const hub = "http://localhost:21012/";

/** Value is what SAMP can send: strings, lists and maps. */
type Value = string | Value[] | { [name: string]: Value };

/** offerSending adds a button to each file that such programs can load, if a hub runs. */
export function offerSending(): void {
  const results = document.querySelector("main");
  if (!results || !document.querySelector("#results, #sweep-table")) return;
  void addButtons();
  new MutationObserver(() => void addButtons()).observe(results, { childList: true, subtree: true });
}

const filesWithoutButton = () => document.querySelectorAll<HTMLElement>("[data-samp]:not(:has(button))");

let offered: Promise<boolean> | undefined;

async function addButtons(): Promise<void> {
  if (!filesWithoutButton().length) return;
  offered ??= isOffered();
  if (!(await offered)) return;
  for (const file of filesWithoutButton()) {
    const button = document.createElement("button");
    button.type = "button";
    button.className = "plain";
    button.textContent = file.dataset.samp === "image.load.fits" ? "Send to Aladin" : "Send to TOPCAT";
    button.addEventListener("click", () => void report(button, send(file.dataset)));
    file.insertBefore(button, file.querySelector("a"));
  }
}

/**
 * isOffered reports whether the buttons are useful: a hub answers, or the browser will ask the user before it lets the
 * page connect to the user's machine. Only a click may cause that question.
 */
async function isOffered(): Promise<boolean> {
  const permission = await localPermission();
  return permission === "prompt" || (permission === "granted" && (await isRunning()));
}

async function localPermission(): Promise<PermissionState> {
  if (["localhost", "127.0.0.1", "[::1]"].includes(location.hostname)) return "granted";
  // A request would tell the private host name of a login at "consort dev" to whoever listens on the hub's port.
  if (location.hostname.endsWith(".localhost")) return "prompt";
  for (const name of ["loopback-network", "local-network-access"]) {
    try {
      return (await navigator.permissions.query({ name: name as PermissionName })).state;
    } catch {
      // this browser has no such permission
    }
  }
  return "granted";
}

const isRunning = () => call("samp.webhub.ping").then(() => true, () => false);

/** report shows on the button whether a message was sent. */
async function report(button: HTMLButtonElement, sent: Promise<number>): Promise<void> {
  const title = button.textContent;
  button.disabled = true;
  try {
    button.textContent = (await sent) > 0 ? "Sent" : "No program can open it";
  } catch (error) {
    button.textContent = error instanceof TypeError ? "Start TOPCAT or Aladin first" : "Not sent"; // no answer: no hub
    button.title = String(error);
  }
  setTimeout(() => {
    button.textContent = title;
    button.disabled = false;
  }, 4000);
}

/** send sends the link to a file to all programs that can load it, and returns their number. */
async function send(file: DOMStringMap): Promise<number> {
  const link = await fetch(file.link!);
  if (!link.ok) throw new Error(`the server answered ${link.status}`);
  const url = await link.text();

  const client = await register();
  const id = `${location.origin}${location.pathname}#result-${file.id}`; // the link differs each time
  const parameters: Value = { url, name: file.name!, [file.samp!.startsWith("image") ? "image-id" : "table-id"]: id };
  if (file.format) parameters.format = file.format;
  const message: Value = { "samp.mtype": file.samp!, "samp.params": parameters };
  if (file.format) return askAll(client, file.samp!, message);
  return ((await call("samp.webhub.notifyAll", client, message)) as Value[]).length;
}

/**
 * askAll sends a message, and returns the number of programs that have not refused it within some seconds. A TOPCAT that
 * lacks the reader for a format shows no error, and only its answer says so.
 */
async function askAll(client: string, type: string, message: Value): Promise<number> {
  const programs = Object.keys(await call("samp.webhub.getSubscribedClients", client, type));
  const answers = await Promise.all(programs.map((id) =>
    call("samp.webhub.callAndWait", client, id, message, "10").catch((error) => {
      if (!/time.?out|timed out/i.test(String(error))) throw error;
      return {}; // a large table is still being loaded
    })));
  return answers.filter((answer) => (answer as { [name: string]: Value })["samp.status"] !== "samp.error").length;
}

let client: Promise<string> | undefined;

/** register asks the user, by the hub, to accept this page. It returns the key for further calls. */
function register(): Promise<string> {
  client ??= call("samp.webhub.register", { "samp.name": "Consort" }).then(
    (answer) => (answer as { [name: string]: string })["samp.private-key"],
  );
  client.catch(() => (client = undefined));
  return client;
}

addEventListener("pagehide", () => {
  void client?.then((key) => call("samp.webhub.unregister", key)).catch(() => undefined);
  client = undefined;
});

/** call calls a method of the hub by XML-RPC. */
async function call(method: string, ...parameters: Value[]): Promise<Value> {
  const document = new DOMParser().parseFromString("<methodCall><methodName/><params/></methodCall>", "text/xml");
  document.querySelector("methodName")!.textContent = method;
  for (const p of parameters) {
    const param = document.createElement("param");
    param.append(encode(document, p));
    document.querySelector("params")!.append(param);
  }

  const body = '<?xml version="1.0"?>' + new XMLSerializer().serializeToString(document);
  const answer = await fetch(hub, { method: "POST", body, headers: { "Content-Type": "text/xml" }, keepalive: true });
  const xml = new DOMParser().parseFromString(await answer.text(), "text/xml");
  const value = xml.querySelector("methodResponse > params > param > value");
  const fault = xml.querySelector("methodResponse > fault > value");
  if (fault) throw new Error((decode(fault) as { [name: string]: string }).faultString);
  return value ? decode(value) : "";
}

function encode(document: Document, value: Value): Element {
  const element = document.createElement("value");
  const add = (parent: Element, name: string) => parent.appendChild(document.createElement(name));
  if (typeof value === "string") {
    add(element, "string").textContent = value;
  } else if (Array.isArray(value)) {
    add(add(element, "array"), "data").append(...value.map((v) => encode(document, v)));
  } else {
    const struct = add(element, "struct");
    for (const [name, v] of Object.entries(value)) {
      const member = add(struct, "member");
      add(member, "name").textContent = name;
      member.append(encode(document, v));
    }
  }
  return element;
}

function decode(value: Element): Value {
  const type = value.firstElementChild;
  switch (type?.tagName) {
    case "array":
      return [...type.querySelectorAll(":scope > data > value")].map(decode);
    case "struct":
      return Object.fromEntries(
        [...type.children].map((m) => [
          m.querySelector(":scope > name")!.textContent!,
          decode(m.querySelector(":scope > value")!),
        ]),
      );
    default:
      return value.textContent ?? "";
  }
}
