/** Captures the top of the metrics page as a PNG. */
import { ProblemError } from "../../contracts/problem";
import { queryRange } from "../../scripts/systems/prometheus";
import { launchChromium } from "./chromium";

const WIDTH = 1280;
/** Size limit of the PNG. The file is committed, so every clone contains every version of it. */
const MAX_BYTES = 200_000;
/** Minimum span of metrics that the metrics page needs to draw a graph. */
const MIN_HISTORY_SECONDS = 120;
const LAB_STATUS_COMMAND = "npm run gvfx -- lab status";

/** @param address base URL of the lab's Prometheus, which serves the metrics page */
export async function captureDashboard(address: string): Promise<Buffer> {
  await requireMetricsHistory(address);
  const browser = await launchChromium().catch((error: Error) => {
    throw new ProblemError(
      "no-chromium",
      {},
      `Chromium is missing or did not start (${error.message.split("\n")[0]})\nFix: install Chromium or Chrome, or set CHROMIUM_PATH`,
    );
  });
  try {
    const page = await browser.newPage({ viewport: { width: WIDTH, height: 900 }, locale: "en-US", timezoneId: "UTC" });
    await page.goto(`${address}/user/`);
    await page.waitForSelector('main[aria-busy="false"]').catch(() => {
      throw new ProblemError(
        "no-dashboard",
        { address },
        `the metrics page at ${address}/user/ did not load; the lab may run an older version\nFix: npm run lab`,
      );
    });
    const unknown = await page.locator(".card.unknown h2").allTextContents();
    if (unknown.length > 0)
      throw new ProblemError(
        "no-data",
        { unknown },
        `the metrics page has no data for: ${unknown.join(", ")}\nFix: wait a minute and retry; if it persists: ${LAB_STATUS_COMMAND}`,
      );
    // Crop the image below the first row of graphs in the second section.
    const last = (await page.locator(".panels").nth(1).locator(".panel").first().boundingBox())!;
    const clip = { x: 0, y: 0, width: WIDTH, height: Math.ceil(last.y + last.height) + 10 };
    const png = await page.screenshot({ fullPage: true, clip });
    if (png.length > MAX_BYTES)
      throw new ProblemError(
        "too-large",
        { bytes: png.length },
        `the screenshot has ${png.length} bytes; the limit is ${MAX_BYTES}\nFix: use a new lab, which has fewer events: npm run gvfx -- lab down && npm run lab`,
      );
    return png;
  } finally {
    await browser.close();
  }
}

async function requireMetricsHistory(address: string): Promise<void> {
  const then = Math.floor(Date.now() / 1000) - MIN_HISTORY_SECONDS;
  const series = await queryRange([address], "up", { start: then, end: then, step: 1 }).catch((error: Error) => {
    throw new ProblemError(
      "no-lab",
      { address },
      `no lab's Prometheus responds at ${address} (${error.message})\nFix: npm run lab`,
    );
  });
  if (series.length === 0)
    throw new ProblemError(
      "no-history",
      { seconds: MIN_HISTORY_SECONDS },
      `the lab has less than ${MIN_HISTORY_SECONDS} s of metrics, too little for a graph\nFix: wait a few minutes, then: npm run screenshot`,
    );
}
