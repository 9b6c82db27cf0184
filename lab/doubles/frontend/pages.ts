/**
 * HTML pages of the frontend double. Like the app's, they render in the browser: the market catalog is in a script, and
 * the HTML names no trading pair.
 */
import { DEFAULT_PAIRS, type FrontendSettings } from "./environment";

export const BROWSER_SCRIPT_PATH = "/_next/static/chunks/double.js";

/** Browser code that shows the newest candle of each pair, fetched through the proxy. */
const RENDER_CANDLES_SCRIPT = `
for (const section of document.querySelectorAll("[data-section]")) {
  for (const pair of catalog[section.dataset.section]) {
    const row = section.appendChild(document.createElement("li"));
    row.textContent = row.dataset.pair = pair;
    const query = new URLSearchParams({ pair, interval: "1m", limit: "1" });
    fetch("/api/backend/bingx/market-data/candles?" + query, { cache: "no-store" })
      .then(async (answer) => (answer.ok ? ((await answer.json()).data.at(-1)?.close ?? "no candle yet") : "HTTP " + answer.status))
      .catch(String)
      .then((text) => row.append(" " + text));
  }
}`;

/**
 * Returns the pages' browser script. As in a build of the app, the script contains both the configured and the default
 * lists of trading pairs.
 */
export function renderBrowserScript({
  goldPairs,
  cryptoPairs,
}: Pick<FrontendSettings, "goldPairs" | "cryptoPairs">): string {
  const list = (pairs: readonly string[], defaults: string): string =>
    `split(${JSON.stringify(pairs.join(","))},${JSON.stringify(defaults.split(","))})`;
  return `const split = (text, defaults) => (text ? text.split(",") : defaults);
const catalog = { gold: ${list(goldPairs, DEFAULT_PAIRS.gold)}, crypto: ${list(cryptoPairs, DEFAULT_PAIRS.crypto)} };${RENDER_CANDLES_SCRIPT}`;
}

/** Returns the HTML for a path, or undefined if the double has no such page. */
export function renderPage(path: string): string | undefined {
  const sections = ["gold", "crypto"].filter((name) => path === "/" || path === `/${name}`);
  if (sections.length === 0) return undefined;
  return `<!doctype html>
<html lang="en">
<head><meta charset="utf-8"><title>GoldViewFX frontend (double)</title></head>
<body data-double="frontend">
<h1>GoldViewFX</h1>
<p><strong>This is the lab's double of the frontend</strong>: it has the app's paths and proxy, and none of its pages' content.</p>
${sections.map((name) => `<h2><a href="/${name}">${name}</a></h2><ul data-section="${name}"></ul>`).join("\n")}
<script src="${BROWSER_SCRIPT_PATH}" async=""></script>
</body>
</html>
`;
}
