import { chromium } from "playwright-core";

/** launch starts the headless shell of Debian's Chromium. As root it needs --no-sandbox. */
export const launch = () => chromium.launch({
  executablePath: "/usr/bin/chromium-headless-shell", args: ["--no-sandbox", "--disable-dev-shm-usage"],
});
