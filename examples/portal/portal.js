// Lists the user's earlier jobs. The form in index.html works without this file.

/** @type {{fetch: (path: string) => Promise<Response>}} what embed.js offers to the page */
const consort = Reflect.get(window, "Consort");
const list = /** @type {HTMLElement} */ (document.getElementById("earlier"));
const chosen = /** @type {HTMLElement} */ (document.getElementById("chosen"));

/** listJobs shows a button for each of the last five jobs. */
async function listJobs() {
  const answer = await consort.fetch("/api/v1/jobs?definition=periodogram&limit=5").catch(() => null);
  /** @type {{id: string, created: string, phase: string}[]} */
  const jobs = answer?.ok ? (await answer.json()).jobs : []; // the form reports why there is no answer
  list.replaceChildren(...jobs.map((job) => {
    const item = document.createElement("li");
    const button = item.appendChild(document.createElement("button"));
    button.textContent = `${new Date(job.created).toLocaleString()}, ${job.phase.toLowerCase()}`;
    button.onclick = () => showJob(job.id);
    return item;
  }));
}

/** @param {string} id */
function showJob(id) {
  const job = document.createElement("consort-job");
  job.id = id;
  chosen.replaceChildren(job);
}

for (const event of ["consort-login", "consort-created", "consort-ended"]) document.addEventListener(event, listJobs);
listJobs();
