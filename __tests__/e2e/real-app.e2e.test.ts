/** The app's own frontend and RL service in the lab. Runs when GVFX_APP_SOURCE names a checkout. */
import { readFileSync } from "node:fs";
import type { Browser } from "playwright-core";
import { SERVED_BY_HEADER } from "../../constructs/gateway/haproxy";
import { kvPaths } from "../../contracts/kv";
import { MARKET_SECTIONS } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import { resolveGoldAndCryptoCheckOptions } from "../../scripts/health/acceptance/options";
import { runAcceptanceChecks } from "../../scripts/health/acceptance/result";
import { createGoldAndCryptoPageChecks } from "../../scripts/health/acceptance/sections";
import { readAppCheckoutSettings, listImagesBuiltFromCheckout } from "../../lab/commands/app-source";
import { FRONTEND_PROXY_PREFIX } from "../../contracts/http";
import { connect } from "../../scripts/systems/connect";
import { request } from "../../scripts/systems/http";
import { run } from "../../scripts/systems/run";
import { CHROMIUM_EXECUTABLE, launchChromium } from "../../lab/screenshot/chromium";
import { describeUnless } from "../systems/terraform/support/terraform";
import {
  requestConsul,
  environment,
  eventually,
  GVFX_LAB,
  labMissing,
  namespace,
  UP_OUTPUT,
} from "./support/lab-fixture";

const FRONTEND = "http://127.0.0.1:13000";
const RL_SERVICE = "http://127.0.0.1:19101";
const SWITCH = `/v1/kv/${kvPaths(namespace).sections}`;
const headers = { [SERVED_BY_HEADER]: "nomad" };
const { markets } = environment;
/**
 * A chart preloads just over 5,000 one-minute candles. With fewer, it raises its request's limit until the API answers
 * 400, and shows an error.
 */
const CHART_HISTORY = Duration.minutes(5_100);

const source = readAppCheckoutSettings(process.env);
const missing = (image: string) =>
  labMissing() ??
  (source && listImagesBuiltFromCheckout(source).includes(image) ? undefined : `GVFX_APP_SOURCE gives no ${image}`);

describeUnless(labMissing() ?? (source ? undefined : "GVFX_APP_SOURCE is not set"), "a lab with the app", () => {
  test("has every image on both nodes before it deploys a job", () => {
    const output = readFileSync(UP_OUTPUT, "utf8");
    const start = output.indexOf("] data-plane:");
    expect(start).toBeGreaterThan(0);
    expect(output.slice(0, start)).toMatch(/all to both nodes: \d+ of \d+ pushed/);
  });
});

describeUnless(missing("frontend"), "the real frontend", () => {
  let browser: Browser;
  let before: string;
  beforeAll(async () => {
    before = (await requestConsul(`${SWITCH}?raw`)).text;
    if (!CHROMIUM_EXECUTABLE) throw new Error("Chromium was not found. Fix: install it, or set CHROMIUM_PATH");
    browser = await launchChromium();
    await requestConsul(SWITCH, { method: "PUT", body: "open" });
    // A new lab's worker is still ingesting its first candles.
    await eventually(
      240,
      async () => void (await run(process.execPath, ["scripts/gvfx.mjs", "sections"], { env: GVFX_LAB })),
    );
  });
  afterAll(async () => {
    await requestConsul(SWITCH, { method: "PUT", body: before });
    await browser?.close();
  });

  async function open(section: string) {
    const page = await browser.newPage({ extraHTTPHeaders: headers });
    page.setDefaultTimeout(90_000);
    // The browser runs on the host, outside the lab's network.
    await page.route(
      ({ origin }) => origin !== FRONTEND,
      (route) => route.abort(),
    );
    await page.goto(`${FRONTEND}/${section}`);
    await page.locator(".chart-panel").first().waitFor();
    return page;
  }

  test.each(MARKET_SECTIONS)(
    "the /%s page offers only the trading pairs of its own market section",
    async (section) => {
      const page = await open(section);
      for (const panel of await page.locator(".chart-panel").all())
        expect(await panel.locator("select").first().locator("option").allTextContents()).toEqual(markets[section]);
      await page.close();
    },
  );

  test("the worker backfills the history that a chart preloads", async () => {
    const end = new Date(Date.now() - CHART_HISTORY.milliseconds).toISOString();
    await eventually(840, async () => {
      for (const pair of markets.crypto) {
        const query = new URLSearchParams({ pair, interval: "1m", end, limit: "1" });
        const answer = await request(`${FRONTEND}${FRONTEND_PROXY_PREFIX}/bingx/market-data/candles?${query}`, {
          headers,
        });
        expect({ pair, ...JSON.parse(answer.text) }).toEqual({ pair, data: [expect.anything()] });
      }
    });
  }, 900_000);

  test("each crypto pair draws a chart from the platform's candles", async () => {
    const page = await open("crypto");
    const panel = page.locator(".chart-panel").first();
    const drawings = new Set<string>();
    // The page opens with the first pair, so that one is selected last.
    for (const pair of markets.crypto.toReversed()) {
      const loaded = page.waitForResponse((response) => response.url().includes(`/market-data/candles?pair=${pair}&`));
      await panel.locator("select").first().selectOption(pair);
      expect((await loaded).status()).toBe(200);
      await eventually(60, async () => {
        expect(await panel.locator(".chart-overlay").allTextContents()).toEqual([]);
        expect(await panel.locator(".inline-muted").textContent()).toMatch(/^[1-9]\d* candles/);
        // Grid and axes are grey; candles are red or green.
        const colored = await page.evaluate<number[]>(`(() => {
          const canvas = document.querySelector(".chart-panel canvas");
          const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
          return [...Array(data.length / 4).keys()].filter((i) => Math.abs(data[4 * i] - data[4 * i + 1]) > 80);
        })()`);
        expect(colored.length).toBeGreaterThan(500);
        expect(drawings.has(colored.join())).toBe(false);
        drawings.add(colored.join());
      });
    }
    expect(drawings.size).toBe(6);
    await page.close();
  });

  test("the gvfx sections check fails if the configured trading pairs differ from those that the frontend image was built with", async () => {
    const options = await resolveGoldAndCryptoCheckOptions(connect(environment, {}), "open");
    const catalog = { gold: markets.gold, crypto: markets.crypto.slice(0, 1) };
    const routes = createGoldAndCryptoPageChecks({ ...options, catalog }).filter(({ id }) => id.endsWith("-route"));
    const checked = await runAcceptanceChecks(routes, new AbortController().signal);
    expect(checked.map(({ outcome }) => outcome.verdict)).toEqual(["pass", "fail"]);
  });
});

describeUnless(missing("rl-service"), "the real RL service", () => {
  test("loads its ML libraries", async () => {
    const answer = await request(`${RL_SERVICE}/health`, { headers });
    expect(answer.headers.server).toBe("uvicorn");
    expect(JSON.parse(answer.text).ml_dependencies).toEqual({ stable_baselines3: true, nautilus_trader: true });
  });
});
