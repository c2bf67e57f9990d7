// Live updates: the server sends the parts of the page that have changed. See package live of the server.

import { count, showLocalTimes } from "./times";
import { moveFields } from "./typed";

/** Update is a changed element: its new HTML, or the id and HTML of each child ("" for a child that is unchanged). */
interface Update {
  id: string;
  html?: string;
  list?: boolean;
  items?: [string, string][];
}

/** Pauses before a page connects again after an error, in milliseconds. Each is twice as long as the one before. */
const firstPause = 2000;
const longestPause = 60_000;

/**
 * follow keeps the page up to date. A hidden page has no connection, because browsers allow only six for one server.
 */
export function follow(address?: string): void {
  if (!address) return;
  let stream: EventSource | undefined;
  let pause = firstPause;
  let retry = 0;

  const connect = () => {
    if (document.hidden || stream) return;
    clearTimeout(retry);
    stream = new EventSource(address);
    stream.onmessage = (event) => {
      (JSON.parse(event.data) as Update[]).forEach(apply);
      count();
    };
    stream.onopen = () => {
      pause = firstPause;
      setState("live");
    };
    stream.onerror = () => {
      if (stream?.readyState !== EventSource.CLOSED) return setState("connecting");
      // The answer was an error, for example of a proxy while the server restarts. Then the browser gives up.
      setState("off");
      stream = undefined;
      retry = setTimeout(connect, pause * (0.5 + Math.random())); // not all pages at once
      pause = Math.min(2 * pause, longestPause);
    };
  };
  const disconnect = () => {
    clearTimeout(retry);
    stream?.close();
    stream = undefined;
  };

  document.addEventListener("visibilitychange", () => (document.hidden ? disconnect() : connect()));
  addEventListener("pagehide", disconnect);
  addEventListener("pageshow", connect);
}

/** setState shows whether the page is live, in the element for that. */
function setState(state: "live" | "connecting" | "off"): void {
  const words = { live: "Live.", connecting: "Connecting …", off: "Not live: reload the page to see changes." };
  const element = document.getElementById("live-state");
  if (element && element.textContent !== words[state]) element.textContent = words[state];
}

function apply(update: Update): void {
  const old = document.getElementById(update.id);
  if (!old) return;
  if (update.list) {
    replaceChildren(old, update.items ?? []);
  } else {
    replace(old, parse(update.html!));
  }
}

/** parse returns the element of some HTML. A template also accepts rows of tables. */
function parse(html: string): Element {
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content.firstElementChild!;
}

function replaceChildren(list: Element, items: [string, string][]): void {
  const atEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 4;
  const wanted = new Set(items.map(([id]) => id));
  for (const child of [...list.children]) {
    if (!wanted.has(child.id)) child.remove();
  }

  let next = list.firstElementChild;
  for (const [id, html] of items) {
    let child = document.getElementById(id);
    if (html) {
      const fresh = parse(html);
      if (child) {
        if (child === next) next = fresh;
        replace(child, fresh);
      }
      child = fresh as HTMLElement;
    }
    if (!child) continue;
    if (child === next) {
      next = child.nextElementSibling;
    } else {
      list.insertBefore(child, next);
      showLocalTimes(child);
    }
  }
  if (atEnd && list.classList.contains("log")) list.scrollTop = list.scrollHeight;
}

/** replace replaces an element and keeps what the user did in it: typed text, marked boxes, open details, focus. */
export function replace(old: Element, fresh: Element): void {
  const focused = document.activeElement;
  const focus = old.contains(focused) ? positionOf(old, focused!) : -1;
  moveFields(old, fresh);
  old.querySelectorAll("details").forEach((details, i) => {
    const same = fresh.querySelectorAll("details")[i];
    if (same) same.open = details.open;
  });

  old.replaceWith(fresh);
  showLocalTimes(fresh);
  if (focus >= 0) (fresh.contains(focused) ? (focused as HTMLElement) : focusable(fresh)[focus])?.focus();
}

function focusable(root: Element): HTMLElement[] {
  return [root, ...root.querySelectorAll("a[href], button, input:not([type=hidden]), select, textarea, summary, [tabindex]")] as HTMLElement[];
}

function positionOf(root: Element, element: Element): number {
  return focusable(root).indexOf(element as HTMLElement);
}
