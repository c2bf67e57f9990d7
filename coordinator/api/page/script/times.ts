// Pages show times in UTC; the local time is the title of each. Durations that end now count up or down.

const local = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

/** How far the server's clock is ahead of ours, in milliseconds. */
const ahead = Number(document.body.dataset.now ?? Date.now()) - Date.now();

/** serverTime returns the time on the server's clock, in Unix milliseconds. */
export function serverTime(): number {
  return Date.now() + ahead;
}

/** showLocalTimes adds the local time to each time in an element. */
export function showLocalTimes(root: Element): void {
  for (const element of root.querySelectorAll("time[datetime]")) {
    const date = new Date(element.getAttribute("datetime")!);
    if (!isNaN(date.getTime())) element.setAttribute("title", local.format(date) + " local time");
  }
}

/** count shows the present length of each duration that began at data-since or ends at data-until, in Unix seconds. */
export function count(): void {
  const now = serverTime() / 1000;
  for (const element of document.querySelectorAll<HTMLElement>("[data-since], [data-until]")) {
    const { since, until } = element.dataset;
    const text = duration(since ? now - Number(since) : Number(until) - now);
    if (element.textContent !== text) element.textContent = text;
  }
}

/** duration returns seconds with their two largest units, as page.Duration of the server does. */
export function duration(seconds: number): string {
  const s = Math.max(0, Math.floor(seconds));
  if (s < 60) return `${s} s`;
  if (s < 3600) return join(s / 60, "min", s % 60, "s");
  if (s < 48 * 3600) return join(s / 3600, "h", (s % 3600) / 60, "min");
  return join(s / 86400, "d", (s % 86400) / 3600, "h");
}

function join(large: number, largeUnit: string, small: number, smallUnit: string): string {
  const rest = Math.floor(small);
  return `${Math.floor(large)} ${largeUnit}` + (rest ? ` ${rest} ${smallUnit}` : "");
}
