/** Tests the dashboard page and its screenshot in Chromium, against a double of Prometheus. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname } from "node:path";
import { dashboardFiles } from "../../constructs/metrics/dashboard-files";
import { defineDashboard } from "../../constructs/metrics/dashboard";
import { captureDashboard } from "../../lab/screenshot/capture";
import { CHROMIUM_EXECUTABLE, launchChromium } from "../../lab/screenshot/chromium";
import { environment } from "../jobs/support/example-environment";
import { describeUnless } from "../systems/terraform/support/terraform";

const definition = defineDashboard(environment);
const { queries, nodes } = definition.state;
const TYPES: Readonly<Record<string, string>> = { ".html": "text/html", ".css": "text/css" };
const HISTORY_SECONDS = 600;
const sample = (value: number, metric = {}): object => ({ metric, value: [0, String(value)] });

let current: Record<string, object[]>;
let mode: "up" | "empty" | "failing";
let graphSpans: number[];
let address: string;

function respond({ pathname, searchParams }: URL): object {
  const query = searchParams.get("query") ?? "";
  const [start, end] = ["start", "end"].map((name) => Number(searchParams.get(name)));
  if (mode === "empty") return { result: [] };
  if (pathname.endsWith("/query")) return { result: current[query] ?? [sample(Date.now() / 1000 - HISTORY_SECONDS)] };
  if (definition.marks.some(({ expr }) => expr === query)) return { result: [] };
  graphSpans.push(end - start);
  return { result: [{ metric: {}, values: [[end, "1"]] }] };
}

const server = createServer((request, response) => {
  const url = new URL(request.url!, "http://localhost");
  const name = url.pathname.replace("/user/", "") || "index.html";
  const file = dashboardFiles()[name];
  if (file) response.setHeader("content-type", TYPES[extname(name)] ?? "text/javascript").end(file);
  else if (name === "screen.json") response.end(JSON.stringify(definition));
  else if (mode === "failing") request.socket.destroy();
  else response.end(JSON.stringify({ status: "success", data: respond(url) }));
});

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => void server.close());
beforeEach(() => {
  mode = "up";
  graphSpans = [];
  current = {
    [queries.halt]: [sample(0)],
    [queries.killSwitch]: [],
    [queries.agent]: [sample(1, { pair: "XAUTUSDT", mode: "paper", status: "running" })],
    [queries.positionsEnabled]: [sample(1)],
    [queries.positionSizes]: ["app", "exchange"].map((source) =>
      sample(2, { symbol: "XAUT-USDT", side: "long", source }),
    ),
    [definition.pages]: [
      sample(1, {
        id: "storage:local",
        severity: "warning",
        summary: "Overdue",
        silenced_until: "2027-01-04T00:00:00Z",
      }),
      sample(1, { id: "positions:books", severity: "critical", summary: "<b>The books differ</b>" }),
    ],
    [queries.differences]: [sample(0)],
    [queries.unsettled]: [sample(0)],
    [queries.positionsAge]: [sample(12)],
    [queries.owner]: [sample(1, { worker_owner: "nomad" })],
    [queries.worker]: [sample(1, { node: nodes[0] })],
    [queries.nodes]: nodes.map((node) => sample(1, { node })),
    [queries.backupLag]: [sample(2)],
    [queries.rehearsals]: [sample(1_800_000_000, { repository: "local", state: "passed" })],
  };
});

test.each([
  ["failing", "no-lab"],
  ["empty", "no-history"],
] as const)("taking a dashboard screenshot fails with a suggested fix while Prometheus is %s", async (given, id) => {
  mode = given;
  await expect(captureDashboard(address)).rejects.toMatchObject({ id, message: expect.stringContaining("\nFix: ") });
});

describeUnless(CHROMIUM_EXECUTABLE ? undefined : "Chromium is not installed", "in Chromium", () => {
  test("the dashboard shows its status cards first, fits its graphs to the available data, and shows unknown when Prometheus fails", async () => {
    const browser = await launchChromium();
    try {
      const page = await browser.newPage();
      await page.goto(`${address}/user/`);
      await page.waitForSelector('main[aria-busy="false"]');
      const headings = await page.locator("h2").allTextContents();
      expect(headings.slice(0, 9)).toEqual([
        "Trading",
        "Agent",
        "Positions",
        "Worker",
        "Nodes",
        "Backup lag",
        "Restore rehearsals",
        "Open pages",
        "Events",
      ]);
      expect(await page.locator(".level").allTextContents()).toEqual(Array(7).fill("healthy"));
      expect(await page.locator("#alerts li").allTextContents()).toEqual([
        "positions:books <b>The books differ</b>",
        expect.stringMatching(/^storage:local Overdue \(silenced until /),
      ]);
      expect(Math.abs(Math.max(...graphSpans) - HISTORY_SECONDS)).toBeLessThanOrEqual(15);
      expect(await page.locator("canvas").count()).toBe(definition.sections.flatMap(({ panels }) => panels).length);

      mode = "failing";
      await page.getByRole("link", { name: "1h" }).click();
      for (const place of [".card.unknown", "#alerts li:has-text('Unknown')", "#events .critical"])
        await page.waitForSelector(place);
      expect(await page.locator(".level").allTextContents()).toEqual(Array(7).fill("unknown"));
      expect(await page.locator("canvas").count()).toBe(0);
    } finally {
      await browser.close();
    }
  });

  test("the screenshot is a PNG, 1280 pixels wide", async () => {
    const png = await captureDashboard(address);
    expect([png.toString("ascii", 1, 4), png.readUInt32BE(16)]).toEqual(["PNG", 1280]);
  });

  test("taking a screenshot fails, naming the card, when a status card has no data", async () => {
    current[queries.backupLag] = [];
    await expect(captureDashboard(address)).rejects.toMatchObject({ id: "no-data", data: { unknown: ["Backup lag"] } });
  });
});
