/**
 * The app's own dashboard and a foreign page in Chromium. Both use plain HTTP under names that are not loopback,
 * because a browser sends other headers to loopback. Runs when GVFX_APP_SOURCE names a checkout.
 */
import type { Browser, Page } from "playwright-core";
import { kvPaths } from "../../contracts/kv";
import { launchChromium } from "../../lab/screenshot/chromium";
import { readAppCheckoutSettings } from "../../lab/commands/app-source";
import { double, type Double } from "../guardian/support/doubles";
import { describeUnless } from "../systems/terraform/support/terraform";
import { HaltScenario } from "./support/halt-scenario";
import { requestConsul, eventually, labMissing, namespace } from "./support/lab-fixture";
import { armAgent, requestApi, readOrders } from "./support/order-attempts";

const DASHBOARD = "http://gvfx-frontend.service.consul:3000";
const API = "http://gvfx-api.service.consul:8787";
const TRAFFIC = `/v1/kv/${kvPaths(namespace).traffic}`;
const missing = labMissing() ?? (readAppCheckoutSettings(process.env) ? undefined : "GVFX_APP_SOURCE is not set");

describeUnless(missing, "the real dashboard in Chromium", () => {
  let browser: Browser;
  let foreignSite: Double;
  let traffic: string;
  const readConfig = async () => (await requestApi("/agent/config")).body;

  beforeAll(async () => {
    traffic = (await requestConsul(`${TRAFFIC}?raw`)).text;
    await requestConsul(TRAFFIC, { method: "PUT", body: "nomad" });
    await armAgent();
    await requestApi("/agent/disable", "POST");
    foreignSite = await double(() => ({ status: 200, headers: { "content-type": "text/html" }, body: "<p>foreign" }));
    // Each name leads to a published port of the lab. No other name resolves.
    const rules = [
      "MAP *:3000 127.0.0.1:23000",
      "MAP *:8787 127.0.0.1:28787",
      `MAP foreign.test:80 ${new URL(foreignSite.url).host}`,
      "MAP * ~NOTFOUND",
    ];
    browser = await launchChromium([`--host-resolver-rules=${rules.join(",")}`]);
  }, 120_000);
  afterAll(async () => {
    await Promise.all([
      browser?.close(),
      foreignSite?.close(),
      requestConsul(TRAFFIC, { method: "PUT", body: traffic }),
    ]);
  });

  async function open(url: string): Promise<Page> {
    const page = await browser.newPage();
    page.setDefaultTimeout(60_000);
    await page.goto(url);
    return page;
  }

  /** @returns the status of the write that the button sends */
  async function click(page: Page, name: string | RegExp): Promise<number> {
    const response = page.waitForResponse((candidate) => candidate.request().method() === "PUT");
    await page.locator("section", { hasText: "Trade Controls" }).last().getByRole("button", { name }).click();
    return (await response).status();
  }

  test.each([DASHBOARD, "http://server-2:3000", "http://100.127.0.12:3000"])(
    "the Enable Agent and Disable Agent buttons work when the dashboard is opened at %s",
    async (url) => {
      const page = await open(`${url}/controls`);
      expect(await page.evaluate("isSecureContext")).toBe(false);
      expect([await click(page, "Enable Agent"), (await readConfig()).enabled]).toEqual([200, true]);
      expect([await click(page, "Disable Agent"), (await readConfig()).enabled]).toEqual([200, false]);
      await page.close();
    },
  );

  test("a page from another origin can neither change nor read the app's data", async () => {
    const [config, orders] = [await readConfig(), await readOrders()];
    const page = await open("http://foreign.test/");
    const statuses: number[] = [];
    page.on("response", (response) => response.request().method() === "POST" && statuses.push(response.status()));
    const enable = `${DASHBOARD}/api/backend/agent/enable`;
    const form = (url: string) => `<form method=post action=${url}></form><script>document.forms[0].submit()</script>`;
    const read = await page.evaluate(`(async () => {
      for (const [html, sandbox] of ${JSON.stringify([[form(enable)], [form(enable), "allow-forms allow-scripts"], [form(`${API}/agent/enable`)]])})
        document.body.append(Object.assign(document.createElement("iframe"), { srcdoc: html }, sandbox && { sandbox }));
      await fetch("${enable}", { method: "POST", mode: "no-cors" }).catch(() => undefined);
      const json = { method: "PUT", headers: { "content-type": "application/json" }, body: '{"enabled":true}' };
      return Promise.all([json, {}].map((init) => fetch("${DASHBOARD}/api/backend/agent/config", init).then(() => "read", () => "blocked")));
    })()`);
    await eventually(30, () => expect(statuses.length).toBeGreaterThanOrEqual(3));
    expect([new Set(statuses), read]).toEqual([new Set([403]), ["blocked", "blocked"]]);
    expect([await readConfig(), await readOrders()]).toEqual([config, orders]);
    await page.close();
  });

  test("a page that reaches a node through DNS rebinding gets 403 for a read and for a write", async () => {
    const page = await open("http://rebound.test:3000/controls");
    expect(await page.content()).toContain("gateway.allowedOrigins");
    const statuses = await page.evaluate(`Promise.all([
      fetch("/api/backend/agent/config"),
      fetch("/api/backend/agent/enable", { method: "POST" }),
    ]).then((responses) => responses.map(({ status }) => status))`);
    expect([statuses, (await readConfig()).enabled]).toEqual([[403, 403], false]);
    await page.close();
  });

  test("a dashboard tab opened before a trading halt cannot turn the kill switch off by saving its stale settings", async () => {
    const scenario = new HaltScenario();
    const page = await open(`${DASHBOARD}/controls`);
    expect(await click(page, /^Save/)).toBe(200);
    await scenario.gvfx("trading halt");
    try {
      expect([await click(page, /^Save/), (await readConfig()).kill_switch]).toEqual([423, true]);
      await page.reload();
      expect([await click(page, /^Save/), (await readConfig()).kill_switch]).toEqual([200, true]);
    } finally {
      await scenario.gvfx("trading resume --accept-unmatched-positions");
    }
  });
});
