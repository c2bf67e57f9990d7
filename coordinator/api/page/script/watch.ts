// Keeps the images, files, memory and CPU use of a running job current. Each refresh is a question to the job's site, so
// a hidden page asks nothing.

import { replace } from "./live";
import { fetchElement } from "./part";

/** Pauses in milliseconds: while there is nothing to watch, and after a request without an answer. */
const idlePause = 1000;
const errorPause = 5000;
const patience = 120_000;

/** watchJob runs for as long as the page of a job is open. Live updates set data-watch while the job runs. */
export async function watchJob(): Promise<void> {
  while (document.getElementById("running")) {
    const address = document.getElementById("running")?.dataset.watch;
    const pause = address && !document.hidden ? await refresh(address).catch(() => errorPause) : idlePause;
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}

/** refresh returns the pause that the server asks for. */
async function refresh(address: string): Promise<number> {
  const fresh = await fetchElement("watched", address, AbortSignal.timeout(patience));
  if (!fresh) return errorPause;

  // The old images stay until the new ones can be drawn, so that nothing flickers.
  document.adoptNode(fresh);
  await Promise.allSettled([...fresh.querySelectorAll("img")].map((image) => image.decode()));

  const old = document.getElementById("watched");
  if (old) replace(old, fresh);
  return Number(fresh.getAttribute("data-pause")) || errorPause;
}
