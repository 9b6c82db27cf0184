/** Renders the page in a browser: at phone and desktop widths, in light and dark mode. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { production } from "../../../environments/example";
import { renderPreviewPage } from "../../../scripts/deploy/preview/page";
import { colocated } from "../../environments/support/colocated";
import { CHROMIUM_EXECUTABLE, launchChromium } from "../../../lab/screenshot/chromium";
import { LONG_NAMES, modelOf } from "./support/platform";

/** Folder in which the screenshots are saved, beside the page. */
const FOLDER = join("dist", "preview");
const IN_PAGE = readFileSync(join(__dirname, "in-page.js"), "utf8");

const WIDTHS = [390, 1280] as const;
const SCHEMES = ["light", "dark"] as const;
const VIEWS = WIDTHS.flatMap((width) => SCHEMES.map((scheme) => ({ width, scheme })));
type View = (typeof VIEWS)[number];

const faults = (page: Page): Promise<string[]> => page.evaluate(`${IN_PAGE}; inPage.faults()`);

const there = CHROMIUM_EXECUTABLE ? describe : describe.skip;

there(
  CHROMIUM_EXECUTABLE
    ? "in headless Chromium"
    : "in headless Chromium (skipped: none at CHROMIUM_PATH or in the usual places)",
  () => {
    let browser: Browser;
    let shown: string;

    beforeAll(async () => {
      mkdirSync(FOLDER, { recursive: true });
      shown = await renderPreviewPage(modelOf(production));
      browser = await launchChromium();
    });

    afterAll(() => browser.close());

    async function opened(html: string, { width, scheme }: View, requests: string[] = []): Promise<Page> {
      const page = await browser.newPage({ viewport: { width, height: 900 }, colorScheme: scheme });
      page.on("request", (request) => requests.push(request.url()));
      await page.setContent(html);
      return page;
    }

    /**
     * Decodes a screenshot in the browser. The preview page cannot do that, because its content security policy forbids
     * images.
     */
    async function pixelsOf(png: Buffer): Promise<{ colours: number; corner: number }> {
      const page = await browser.newPage();
      const seen = await page.evaluate<{ colours: number; corner: number }>(
        `${IN_PAGE}; inPage.pixels("data:image/png;base64,${png.toString("base64")}")`,
      );
      await page.close();
      return seen;
    }

    test.each(VIEWS)(
      "at $width pixels in $scheme mode, the preview page renders without network requests, overflow or overlapping text",
      async (view) => {
        const requests: string[] = [];
        const page = await opened(shown, view, requests);
        expect(await faults(page)).toEqual([]);
        await page.screenshot({ fullPage: true, path: join(FOLDER, `production-${view.width}-${view.scheme}.png`) });
        await page.locator("#topology").scrollIntoViewIfNeeded();
        const { colours, corner } = await pixelsOf(await page.screenshot());
        await page.close();

        expect(colours).toBeGreaterThan(100);
        if (view.scheme === "light") expect(corner).toBeGreaterThan(200);
        else expect(corner).toBeLessThan(60);
        expect(requests).toEqual([]);
      },
    );

    test.each(WIDTHS)(
      "at a width of %i pixels, the preview page has no layout defects with the longest allowed names",
      async (width) => {
        const page = await opened(await renderPreviewPage(modelOf(LONG_NAMES)), { width, scheme: "light" });
        expect(await faults(page)).toEqual([]);
        await page.close();
      },
    );

    test.each(WIDTHS)(
      "at a width of %i pixels, the preview page has no layout defects without Vault and with Consul on the nodes",
      async (width) => {
        const page = await opened(await renderPreviewPage(modelOf(colocated)), { width, scheme: "light" });
        expect(await faults(page)).toEqual([]);
        await page.screenshot({ fullPage: true, path: join(FOLDER, `colocated-${width}.png`) });
        await page.close();
      },
    );

    test("the layout check itself detects deliberately overflowing text, overlapping text and a page that is too wide", async () => {
      const page = await opened(shown, VIEWS[0]);
      await page.evaluate(`
      const [first, second] = document.querySelectorAll(".topology .people text");
      first.textContent = "a text that is far too long for the box that it is drawn in, whatever the font";
      second.setAttribute("y", first.getAttribute("y"));
      document.querySelector("h1").style.width = "2000px";
    `);
      const found = (await faults(page)).join("\n");
      expect(found).toMatch(/leaves its box users/);
      expect(found).toMatch(/overlap/);
      expect(found).toMatch(/the page is \d+ wide/);
      await page.close();
    });
  },
);
