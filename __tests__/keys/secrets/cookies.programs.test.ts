/** Real Playwright and Chromium accept each stored cookies file. No page is opened, and no name is resolved. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import type { Browser, Cookie } from "playwright-core";
import { CHROMIUM_EXECUTABLE, launchChromium } from "../../../lab/screenshot/chromium";
import { convertCookiesFileToJson, findStoredCookiesProblem } from "../../../scripts/keys/secrets/cookies";
import { SecretValueSource } from "../../../scripts/keys/secrets/value-source";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { EXPORTS, extensionExport, FUTURE, LOGIN } from "./support/cookie-exports";

jest.setTimeout(120_000);

describeUnless(
  CHROMIUM_EXECUTABLE ? undefined : "no Chromium at CHROMIUM_PATH or in the usual places",
  "in Chromium",
  () => {
    let browser: Browser;
    let folder: string;
    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), "gvfx-cookies-"));
      browser = await launchChromium(["--host-resolver-rules=MAP * ~NOTFOUND"]);
    });
    afterAll(async () => {
      rmSync(folder, { recursive: true });
      await browser.close();
    });

    /** Loads a value in either of the app's two ways: an object as storage state, a list with `addCookies`. */
    async function load(stored: string): Promise<Cookie[]> {
      const parsed = JSON.parse(stored);
      const context = await browser.newContext(Array.isArray(parsed) ? {} : { storageState: parsed });
      try {
        if (Array.isArray(parsed)) await context.addCookies(parsed);
        return (await context.cookies()).sort((a, b) => a.name.localeCompare(b.name));
      } finally {
        await context.close();
      }
    }

    test.each(Object.keys(EXPORTS))("the cookies exported by %s are converted and loaded", async (tool) => {
      const file = join(folder, "cookies");
      writeFileSync(file, EXPORTS[tool]);
      const cookies = await load(await new SecretValueSource({}, {}).value("TRADINGVIEW_COOKIES", { file }));
      expect(cookies).toMatchObject([
        { name: "sessionid", value: LOGIN, domain: ".tradingview.com", path: "/", httpOnly: true, secure: true },
        { name: "theme", value: "dark", domain: "www.tradingview.com", path: "/", secure: false, expires: -1 },
      ]);
      expect(cookies[0].expires).toBeGreaterThan(Date.now() / 1000);
    });

    const site = "https://tradingview.com";
    test.each<[object, object]>([
      [{ name: "__Secure-a" }, { secure: true }],
      [
        { name: "__Host-a", hostOnly: false, path: "/x" },
        { secure: true, domain: "www.tradingview.com", path: "/" },
      ],
      [{ sameSite: "strict" }, { sameSite: "Strict" }],
      [{ sameSite: "no_restriction", secure: true }, { sameSite: "None" }],
      [{ secure: true, partitionKey: { topLevelSite: site, hasCrossSiteAncestor: false } }, { partitionKey: site }],
      [{ hostOnly: false }, { domain: ".www.tradingview.com" }],
      [{ value: '{"a": "b=c, é"}' }, { value: '{"a": "b=c, é"}' }],
    ])("an exported cookie with %j is loaded with %j", async (fields, expected) => {
      const cookies = await load(convertCookiesFileToJson(extensionExport(fields)));
      expect(cookies.filter(({ name }) => name !== "sessionid")).toMatchObject([expected]);
    });

    test.each([
      { sameSite: "no_restriction" },
      { sameSite: null },
      { expires: FUTURE * 1000 },
      { path: undefined },
      { name: "__Secure-a" },
      { name: "__Host-a", secure: true, domain: ".tradingview.com" },
      { partitionKey: { topLevelSite: site } },
      { value: "a;b" },
    ])(
      "a cookie stored without conversion that has %j is rejected by the browser, and reported by the stored cookies check",
      async (fields) => {
        const cookie = { name: "a", value: "b", domain: "tradingview.com", path: "/" };
        expect(findStoredCookiesProblem(JSON.stringify([cookie]))).toBeUndefined();
        const stored = JSON.stringify([{ ...cookie, ...fields }]);
        await expect(load(stored)).rejects.toThrow();
        expect(findStoredCookiesProblem(stored)).toBeDefined();
      },
    );

    test("cookies with sampled combinations of fields all load after conversion, and converting them again changes nothing", async () => {
      const flag = fc.constantFrom(true, false, "TRUE", "false", null, undefined);
      const fields = fc.record({
        name: fc.constantFrom("a", "a b", "é", "__Secure-a", "__host-a", "__Http-a", "__Host-Http-a"),
        value: fc.constantFrom("", " b ", '"b"', "b=c", "é", "b".repeat(300)),
        domain: fc.constantFrom("tradingview.com", ".TradingView.com", "www.tradingview.com"),
        path: fc.constantFrom("/", "/a/b", "", undefined),
        hostOnly: flag,
        httpOnly: flag,
        secure: flag,
        session: flag,
        expirationDate: fc.constantFrom(0, -1, FUTURE, FUTURE * 1000, 1e19, `${FUTURE}`, "2100-01-01T00:00:00Z", null),
        sameSite: fc.constantFrom("no_restriction", "None", "lax", "STRICT", "unspecified", "", null),
        partitionKey: fc.constantFrom(
          null,
          site,
          {},
          { topLevelSite: "" },
          { topLevelSite: site },
          { sourceOrigin: site },
          { topLevelSite: "https://example.com", hasCrossSiteAncestor: false },
        ),
      });
      const samples = fc.sample(fields, { seed: 1, numRuns: 150 });
      const stored = convertCookiesFileToJson(
        JSON.stringify(samples.map((one, at) => ({ ...one, name: one.name + at }))),
      );
      expect(await load(stored)).toHaveLength(samples.length);
      expect(convertCookiesFileToJson(stored)).toBe(stored);
      expect(findStoredCookiesProblem(stored)).toBeUndefined();
    });
  },
);
