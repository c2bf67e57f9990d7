// usage: node screenshots.mjs FOLDER
// Runs jobs in the server CONSORT_OPEN and takes the pictures of the documentation. See scripts/screenshots.

import { launch } from "./chromium.mjs";
import { abort, run, runSweep, submit, sunspots, sunspotsFile, waitFor } from "./jobs.mjs";

const folder = process.argv[2];
const series = await sunspotsFile();
const browser = await launch();
const page = await browser.newPage({ baseURL: process.env.CONSORT_OPEN, viewport: { width: 1280, height: 800 } });

/** take takes a picture of the upper part of a page, when all that it shows is there. */
async function take(name, height) {
  await page.setViewportSize({ width: 1280, height });
  await page.evaluate(() => Promise.all([...document.images].map((image) => {
    image.loading = "eager"; // else one far below never comes
    return image.decode().catch(() => {});
  })));
  await page.screenshot({ path: `${folder}/${name}.png`, animations: "disabled" });
}

for (const max_period of [30, 50, 70, 100]) await run("periodogram", { series, max_period });
const bad = new File(["year,number\n1700,5\n1701,eleven\n"], "second-half.csv");
await waitFor(await submit("periodogram", { series: bad, RUNID: "Sunspots, second half" }), "ERROR");
const job = await run("periodogram", { series, RUNID: "Sunspots 1700–2008" });
for (const period of [10.999, 10.5]) await run("fold", { series: `consort:${job.id}/cleaned`, period });
await runSweep({
  name: "sunspot-periods", definition: "periodogram", values: { series: [`consort:${job.id}/cleaned`] },
  each: [{ name: "max_period", text: "lin:3:14:12" }, { name: "oversampling", text: "1..5" }],
});
const running = await waitFor(await submit("probe", { seconds: 600, RUNID: "Wait for ten minutes" }), "EXECUTING");

await page.goto("/");
await take("codes", 900);
await page.goto("/codes/periodogram?RUNID=Sunspots");
await page.getByLabel("File to upload").setInputFiles(sunspots);
await take("form", 800);
await page.goto(job.path);
await take("job", 1120);
await page.goto("/sweeps/sunspot-periods");
await take("sweep", 1100);

await abort(running);
await browser.close();
