/**
 * In-process doubles of the API, the exchange and Convex, served over real HTTP on loopback. The API double ingests
 * from the exchange double through the Convex double's public functions, and the commands query the API and Convex.
 * Network faults can be injected.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { ApiDouble } from "../../../../lab/doubles/backend/api/app";
import { RequestTracker } from "../../../../lab/doubles/backend/api/request-tracker";
import { BingxClient } from "../../../../lab/doubles/backend/bingx";
import { readBackendSettings } from "../../../../lab/doubles/backend/settings";
import type { BackendStore } from "../../../../lab/doubles/backend/store";
import { parseFunctionCall } from "../../../../lab/doubles/convex/http/calls";
import type { IndexRange } from "../../../../lab/doubles/convex/store/documents";
import { parseDocumentFields, type StoredDocument } from "../../../../lab/doubles/convex/values/document";
import { encodeUntaggedJson, type ConvexObject } from "../../../../lab/doubles/convex/values/value";
import { ExchangeDouble } from "../../../../lab/doubles/exchange/app";
import { EXCHANGE_URL, MINIMAL_ENV } from "../../../lab/backend/support/api-double";
import { MemoryStore } from "../../../lab/convex/support/memory-store";

/** Rows per exchange response: one batch of candles, or all the available trades or funding rates. */
export const ROWS_AT_ONCE = 150;
export const TOKEN = "a-token-of-this-test";

/** The network's behaviour for one ingest call. */
export type Network =
  | "well"
  /** The connection closes at once while the API keeps working. The app's server does this after ten idle seconds. */
  | "cut"
  /** The connection ends and the call never arrives. */
  | "swallowed"
  /** A gateway responds with a timeout while the API keeps working. */
  | "gateway-timeout";

/**
 * The Convex double's in-memory store. Parses each document only once, because thousands of rows are read repeatedly.
 */
class IndexedStore extends MemoryStore {
  private readonly parsed = new WeakMap<StoredDocument, ConvexObject>();

  private fields(document: StoredDocument): ConvexObject {
    const known = this.parsed.get(document) ?? parseDocumentFields(document);
    this.parsed.set(document, known);
    return known;
  }

  override async range({ table, equal, by, order, limit }: IndexRange): Promise<StoredDocument[]> {
    const at = (document: StoredDocument): string => String(by ? (this.fields(document)[by.field] ?? "") : "");
    const found = (this.tables.get(table) ?? []).filter(
      (document) =>
        equal.every(([name, value]) => (this.fields(document)[name] ?? null) === value) &&
        (by?.from === undefined || at(document) >= by.from) &&
        (by?.to === undefined || at(document) <= by.to),
    );
    found.sort((a, b) => (at(a) < at(b) ? -1 : at(a) > at(b) ? 1 : a.creationTime - b.creationTime));
    if (order === "desc") found.reverse();
    return found.slice(0, limit);
  }
}

export interface Platform {
  readonly api: string;
  readonly convex: string;
  readonly store: MemoryStore;
  /** Network behaviours for the next ingest calls, in order. Later calls have no fault. */
  readonly network: Network[];
  /** Bodies of the ingest calls that reached the API. */
  readonly calls: {
    readonly pairs: readonly string[];
    readonly intervals: readonly string[];
    readonly max_batches: number;
  }[];
  /** If set, the exchange has no candles before this time. */
  listedAt: number | undefined;
  /** Set to make a query fail, by its path and arguments. */
  refuse: ((path: string, args: ConvexObject) => string | undefined) | undefined;
  /** Paths of the queries received over HTTP. */
  readonly queries: string[];
  rows(table: string): ConvexObject[];
  close(): Promise<void>;
}

/** @param otherStore a separate store for the API to write to, instead of the one that the commands query */
export async function startPlatform({
  otherStore,
  token = TOKEN,
}: { readonly otherStore?: MemoryStore; readonly token?: string } = {}): Promise<Platform> {
  const store = new IndexedStore();
  const written = otherStore ?? store;
  const inProcess: BackendStore = {
    query: async <T>(path: string, args: object) =>
      encodeUntaggedJson(await written.call(path, args as ConvexObject)) as T,
    mutation: async <T>(path: string, args: object) =>
      encodeUntaggedJson(await written.call(path, args as ConvexObject)) as T,
  };
  const platform = {
    store,
    listedAt: undefined as number | undefined,
    network: [] as Network[],
    calls: [] as Platform["calls"][number][],
    refuse: undefined as Platform["refuse"],
    queries: [] as string[],
  };
  const exchange = new ExchangeDouble(() => []);
  // Returns fewer rows per response than the exchange does. The tests do not depend on the number, and finish sooner.
  const fetcher = (async (input: string | URL | Request) => {
    const url = new URL(input instanceof Request ? input.url : input);
    if (Number(url.searchParams.get("limit")) > ROWS_AT_ONCE && !url.pathname.endsWith("/depth"))
      url.searchParams.set("limit", String(ROWS_AT_ONCE));
    const answer = await exchange.handle(new Request(url), "10.0.0.1", Date.now());
    const { listedAt } = platform;
    if (listedAt === undefined || !url.pathname.endsWith("/klines")) return answer;
    const body = (await answer.json()) as { data: { time: number }[] };
    return Response.json({ ...body, data: body.data.filter(({ time }) => time >= listedAt) });
  }) as typeof fetch;
  const settings = readBackendSettings("api", { ...MINIMAL_ENV, API_TOKEN: token });
  const double = new ApiDouble({
    settings,
    instance: "api/1",
    store: inProcess,
    bingx: new BingxClient(settings.exchange, fetcher),
    received: new RequestTracker(EXCHANGE_URL, "api/1", fetcher),
    now: Date.now,
    uptimeMs: () => 0,
    fetcher,
    log: () => undefined,
  });

  const apiServer = await listen(async (request, response) => {
    const body = await textOf(request);
    const ingests = request.method === "POST";
    const network = ingests ? (platform.network.shift() ?? "well") : "well";
    if (network === "swallowed") return void response.destroy();
    const answer = double.handle(
      new Request(`http://api.test${request.url}`, {
        method: request.method,
        headers: request.headers as Record<string, string>,
        ...(ingests ? { body } : {}),
      }),
    );
    if (ingests) platform.calls.push(JSON.parse(body) as Platform["calls"][number]);
    if (network === "cut") return void response.destroy();
    if (network === "gateway-timeout")
      return void response
        .writeHead(504, { "content-type": "text/html" })
        .end("<html><body><h1>504 Gateway Time-out</h1>");
    const answered = await answer;
    response.writeHead(answered.status, Object.fromEntries(answered.headers)).end(await answered.text());
  });
  const convexServer = await listen(async (request, response) => {
    if (request.url === "/version") return void response.end("double");
    const call = parseFunctionCall(JSON.parse(await textOf(request)));
    platform.queries.push(call.path);
    const refused = platform.refuse?.(call.path, call.args);
    try {
      if (refused) throw new Error(refused);
      response.end(
        JSON.stringify({ status: "success", value: call.encode(await store.call(call.path, call.args)), logLines: [] }),
      );
    } catch (error) {
      response.end(JSON.stringify({ status: "error", errorMessage: (error as Error).message, logLines: [] }));
    }
  });
  return Object.assign(platform, {
    api: addressOf(apiServer),
    convex: addressOf(convexServer),
    rows: (table: string) => store.rows(table),
    close: async () => {
      for (const server of [apiServer, convexServer]) {
        server.closeAllConnections();
        await new Promise((done) => server.close(done));
      }
    },
  });
}

function listen(handler: (request: IncomingMessage, response: ServerResponse) => Promise<void>): Promise<Server> {
  const server = createServer((request, response) => void handler(request, response).catch(() => response.destroy()));
  return new Promise((done) => server.listen(0, "127.0.0.1", () => done(server)));
}

const addressOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

async function textOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString("utf8");
}
