// Live updates: the server sends the parts of the page that have changed. See package live of the server.

import { doubt, pauseDoubt, trust } from "./connection";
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
const firstPause = 1000;
const longestPause = 16_000;

/** A server sends an event every 5 seconds. After this many milliseconds without one, it hangs or the network does. */
const longestSilence = 12_000;

/**
 * follow keeps the page up to date. A hidden page has no connection, because browsers allow only six for one server.
 */
export function follow(address?: string): void {
  if (!address) return;
  const url = new URL(address, location.href);
  let stream: EventSource | undefined;
  let pause = firstPause;
  let timer = 0; // with a stream, for its silence; without one, for the next try

  const disconnect = () => {
    clearTimeout(timer);
    stream?.close();
    stream = undefined;
  };
  const retry = () => {
    disconnect();
    doubt("server");
    timer = setTimeout(connect, pause * (0.5 + Math.random())); // not all pages at once
    pause = Math.min(2 * pause, longestPause);
  };
  const awaitEvent = () => {
    clearTimeout(timer);
    timer = setTimeout(retry, longestSilence);
  };
  const connect = () => {
    if (document.hidden || stream) return;
    doubt("server");
    awaitEvent();
    stream = new EventSource(url);
    stream.onerror = retry;
    stream.onmessage = (event) => {
      if (url.searchParams.has("have")) url.searchParams.set("have", ""); // the page no longer has its first parts
      (JSON.parse(event.data) as Update[]).forEach(apply);
      count();
    };
    stream.addEventListener("alive", () => {
      pause = firstPause;
      awaitEvent();
      trust();
    });
    stream.addEventListener("no-quorum", () => {
      awaitEvent();
      doubt("quorum");
    });
  };
  const rest = () => {
    disconnect();
    pauseDoubt();
  };

  document.addEventListener("visibilitychange", () => (document.hidden ? rest() : connect()));
  addEventListener("pagehide", rest);
  addEventListener("pageshow", connect);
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
