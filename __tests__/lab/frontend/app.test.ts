import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { runInNewContext } from "node:vm";
import { handleRequest } from "../../../lab/doubles/frontend/app";
import { readFrontendSettings, type FrontendSettings } from "../../../lab/doubles/frontend/environment";
import { upstreamUrls } from "../../../lab/doubles/frontend/proxy";

interface Seen {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}

let api: Server;
let seen: Seen[] = [];
let settings: FrontendSettings;

beforeAll(async () => {
  api = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => {
      seen.push({ method: request.method, url: request.url, headers: request.headers, body });
      if (request.url === "/silent") return;
      if (request.url === "/moved") return void response.writeHead(302, { location: "/elsewhere" }).end();
      response
        .writeHead(request.url === "/missing" ? 404 : 200, { "content-type": "application/json" })
        .end('{"ok":true}');
    });
  });
  await new Promise<void>((ready) => api.listen(0, "127.0.0.1", ready));
  settings = readFrontendSettings({
    API_BASE_URL: `http://127.0.0.1:${(api.address() as AddressInfo).port}`,
    API_TOKEN: "secret",
    NEXT_PUBLIC_MARKET_GOLD_PAIRS: "Gold-USDT,XAUTUSDT",
    NEXT_PUBLIC_MARKET_CRYPTO_PAIRS: "BTC-USDT",
  });
});
afterAll(() => {
  api.closeAllConnections();
  api.close();
});
beforeEach(() => {
  seen = [];
});

const ask = (path: string, init?: RequestInit): Promise<Response> =>
  handleRequest(new Request(`http://double:3000${path}`, init), settings);

describe("pages of the frontend's double", () => {
  /** Runs the page's script on a double of the DOM. */
  async function pairsOf(path: string): Promise<string[]> {
    const html = await (await ask(path)).text();
    expect(html).not.toContain("USDT");
    const rows: { textContent: string }[] = [];
    const appendChild = (row: (typeof rows)[number]) => rows[rows.push(row) - 1];
    const sections = [...html.matchAll(/data-section="(\w+)"/g)].map(([, section]) => ({
      dataset: { section },
      appendChild,
    }));
    runInNewContext(await (await ask(/src="([^"]+)"/.exec(html)![1])).text(), {
      document: { querySelectorAll: () => sections, createElement: () => ({ dataset: {} }) },
      fetch: () => new Promise(() => undefined),
      URLSearchParams,
    });
    return rows.map(({ textContent }) => textContent);
  }

  it("each page lists the trading pairs of its market (gold, crypto or both), and a header and a notice mark the frontend as a double", async () => {
    expect(await pairsOf("/")).toEqual(["Gold-USDT", "XAUTUSDT", "BTC-USDT"]);
    expect(await pairsOf("/gold")).toEqual(["Gold-USDT", "XAUTUSDT"]);
    expect(await pairsOf("/crypto")).toEqual(["BTC-USDT"]);
    const page = await ask("/");
    expect(page.headers.get("x-gvfx-double")).toBe("frontend");
    expect(await page.text()).toContain("This is the lab's double of the frontend");
  });

  it("exist only at /, /gold and /crypto, and are read-only", async () => {
    expect((await ask("/ops")).status).toBe(404);
    expect((await ask("/gold", { method: "POST" })).status).toBe(405);
    expect(await (await ask("/gold", { method: "HEAD" })).text()).toBe("");
  });
});

describe("proxy of the frontend's double", () => {
  it("passes method, path, query and body on, with the server's token", async () => {
    const response = await ask("/api/backend/agents/a/kill-switch?x=1", {
      method: "POST",
      body: '{"enabled":true}',
      headers: { "content-type": "application/json", "x-actor": "operator" },
    });
    expect(response.status).toBe(200);
    expect(await response.json()).toEqual({ ok: true });
    expect(response.headers.get("x-upstream-url")).toBe(`${settings.apiBaseUrl}/agents/a/kill-switch?x=1`);
    expect(seen).toHaveLength(1);
    expect(seen[0]).toMatchObject({
      method: "POST",
      url: "/agents/a/kill-switch?x=1",
      body: '{"enabled":true}',
      headers: { authorization: "Bearer secret", "x-actor": "operator" },
    });
  });

  it("keeps a token that the browser sent", async () => {
    await ask("/api/backend/ops/alerts", { headers: { authorization: "Bearer own" } });
    expect(seen[0].headers.authorization).toBe("Bearer own");
  });

  it("passes errors and redirects through as they are", async () => {
    expect((await ask("/api/backend/missing")).status).toBe(404);
    const moved = await ask("/api/backend/moved");
    expect([moved.status, moved.headers.get("location")]).toEqual([302, "/elsewhere"]);
  });

  it("returns 504 when the API does not respond within the proxy timeout, and does not retry the POST", async () => {
    const response = await handleRequest(
      new Request("http://double:3000/api/backend/silent", { method: "POST", body: "{}" }),
      { ...settings, proxyTimeoutMs: 2000 },
    );
    expect(response.status).toBe(504);
    expect(await response.json()).toEqual({
      error: "Upstream request timed out after 2000ms",
      upstream: `${settings.apiBaseUrl}/silent`,
    });
    expect(seen).toHaveLength(1);
  });

  it("returns 502 when nothing listens at the API's address", async () => {
    const response = await handleRequest(new Request("http://double:3000/api/backend/health"), {
      ...settings,
      apiBaseUrl: "http://127.0.0.1:9",
    });
    expect([response.status, await response.json()]).toEqual([
      502,
      { error: "Upstream network error while forwarding request", upstream: "http://127.0.0.1:9/health" },
    ]);
  });

  it("without a configured API address, tries port 8787 on the request's host name, then on localhost", () => {
    const request = new Request("http://gold.example:3000/api/backend/health?a=b", {
      headers: { "x-forwarded-host": "shown.example:443, inner" },
    });
    expect(upstreamUrls(request, undefined).map(String)).toEqual([
      "http://shown.example:8787/health?a=b",
      "http://localhost:8787/health?a=b",
    ]);
    expect(upstreamUrls(request, "http://api:1/base/").map(String)).toEqual(["http://api:1/base/health?a=b"]);
  });
});
