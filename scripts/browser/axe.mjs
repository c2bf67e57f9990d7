// Checks with axe-core whether everybody can use a page.

import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";

const axe = await readFile(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const standard = { type: "tag", values: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"] };

/** violations returns what axe finds on a page, with all rules of the standard or with some. */
export async function violations(page, runOnly = standard) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe);
  const found = await page.evaluate((options) => window.axe.run(options), { runOnly, resultTypes: ["violations"] });
  return found.violations.map((v) => `${v.help} (${v.id})\n` +
    v.nodes.slice(0, 3).map((n) => `    ${n.html.slice(0, 200)}\n    ${n.any[0]?.message ?? ""}`).join("\n"));
}
