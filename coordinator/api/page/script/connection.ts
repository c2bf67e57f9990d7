// Shows whether a live page is up to date. If it is not, the page gets a banner, and the style sheet hides all elements
// of the class "health".

import { serverTime } from "./times";

/** How long a page may be without its server before it says so, in milliseconds. A reconnect or an election is shorter. */
const grace = 6000;

const causes = {
  server: "It gets no updates from the server, and keeps trying.",
  quorum: "The server has lost its quorum, so it gets no news of jobs and sites.",
};

let cause: keyof typeof causes = "server";
let lastNews = serverTime();
let timer = 0;
let banner: HTMLElement | undefined;

/** trust notes that the page is up to date now. */
export function trust(): void {
  pauseDoubt();
  lastNews = serverTime();
  banner?.remove();
  banner = undefined;
  setState("Live.");
}

/** doubt notes that the page may be out of date. The banner appears unless trust is called soon. */
export function doubt(why: keyof typeof causes): void {
  const isNew = why !== cause;
  cause = why;
  if (banner) {
    if (isNew) showBanner();
    return;
  }
  setState("Connecting …");
  timer ||= setTimeout(showBanner, grace);
}

/** pauseDoubt is for a page that stops listening on purpose. It gets the whole grace when it connects again. */
export function pauseDoubt(): void {
  clearTimeout(timer);
  timer = 0;
}

function showBanner(): void {
  const title = document.createElement("strong");
  title.textContent = "This page is out of date.";
  const time = new Date(lastNews).toISOString().slice(0, 19).replace("T", " ");

  banner?.remove();
  banner = document.createElement("p");
  banner.className = "notice error lost";
  banner.role = "alert";
  banner.append(title, ` ${causes[cause]} The last news came at ${time} UTC.`);
  document.querySelector("main")?.prepend(banner);
  setState("Not live.");
}

function setState(text: string): void {
  const element = document.getElementById("live-state");
  if (element && element.textContent !== text) element.textContent = text;
}
