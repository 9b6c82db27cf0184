import type { IngestionRun } from "../../runtime/guardian/ingestion-runs";
import { convertProbeToRollbackTriggerSample, RollbackTriggerSampler } from "../../runtime/guardian/sampler";
import { Api, double, TOKENS, type Double } from "./support/doubles";

const now = () => 1_000;
const probeWithStatus = (status: number) =>
  convertProbeToRollbackTriggerSample(Promise.resolve({ status, text: "" }), now);
const probeWithError = (code: string) =>
  convertProbeToRollbackTriggerSample(Promise.reject(Object.assign(new Error("no"), { code })), now);

describe("a service health probe", () => {
  test.each([200, 204])("with status %d is healthy", async (status) =>
    expect((await probeWithStatus(status)).sample).toEqual({ at: 1_000, error: false }),
  );
  test.each([500, 502, 503, 504])("with status %d is an error", async (status) =>
    expect((await probeWithStatus(status)).sample).toEqual({ at: 1_000, error: true }),
  );
  test.each([401, 403, 404, 429, 302])(
    "with status %d counts as missing data, neither healthy nor an error",
    async (status) => expect((await probeWithStatus(status)).sample).toHaveProperty("missing"),
  );
  test.each(["ECONNREFUSED", "ConnectionRefused", "ECONNRESET", "TIMEOUT", "ENOTFOUND"])(
    "that ends in %s is an error",
    async (code) => expect((await probeWithError(code)).sample).toEqual({ at: 1_000, error: true }),
  );
  test("that fails with a temporary DNS error (EAI_AGAIN) counts as missing data", async () =>
    expect((await probeWithError("EAI_AGAIN")).sample).toHaveProperty("missing"));
});

describe("reading ingestion runs and retries", () => {
  const WINDOWS = { duplicates: 600_000, failures: 600_000 };
  let api: Api;
  let server: Double;
  const read = async (fresh = false) =>
    new RollbackTriggerSampler(
      {
        api: server.url,
        rlService: server.url,
        probeTimeoutMs: 300,
        readTimeoutMs: 300,
        runTimeoutMs: 1_800_000,
        lookBackMs: 86_400_000,
      },
      { apiToken: TOKENS.API_TOKEN },
      { now: Date.now, steadyNow: Date.now },
    ).readIngestion(WINDOWS, fresh);
  const run = (secondsAgo: number, more: Partial<IngestionRun> = {}): IngestionRun => ({
    id: `${Math.random()}`,
    source_type: "bingx",
    feed: "trades",
    status: "succeeded",
    started_at: new Date(Date.now() - secondsAgo * 1_000).toISOString(),
    finished_at: new Date(Date.now() - secondsAgo * 1_000 + 500).toISOString(),
    ...more,
  });
  const retry = (secondsAgo: number) => ({
    id: `${Math.random()}`,
    status: "pending",
    created_at: new Date(Date.now() - secondsAgo * 1_000).toISOString(),
  });

  beforeEach(async () => {
    api = new Api();
    server = await double((request) => api.answer(request));
  });
  afterEach(() => server.close());

  test("an empty list with status 200 counts as missing data, unless fresh market data shows that ingestion works", async () => {
    expect(await read()).toEqual({
      duplicates: expect.objectContaining({ missing: expect.stringContaining("empty list") }),
      failures: expect.objectContaining({ missing: expect.stringContaining("empty list") }),
    });
    expect(await read(true)).toEqual({
      duplicates: expect.objectContaining({ count: 0 }),
      failures: expect.objectContaining({ count: 0 }),
    });
  });

  test("reports 0 duplicate workers if any ingestion run exists, but 0 write failures only if a recent run exists", async () => {
    api.runs = [run(60)];
    expect(await read()).toEqual({
      duplicates: expect.objectContaining({ count: 0 }),
      failures: expect.objectContaining({ count: 0 }),
    });
    api.runs = [run(6_000)];
    expect(await read()).toEqual({
      duplicates: expect.objectContaining({ count: 0 }),
      failures: expect.objectContaining({ missing: expect.stringContaining("retry-queue") }),
    });
  });

  test("counts failed runs and old retries, and does not treat overlapping runs as a second worker", async () => {
    api.runs = [run(10, { status: "failed", feed: "ticker" }), run(60), run(60.2)];
    api.retries = [retry(700), retry(10)];
    expect(await read()).toEqual({
      duplicates: expect.objectContaining({ count: 0 }),
      failures: expect.objectContaining({ count: 2 }),
    });
  });

  test("a refused request, a server error and a malformed response are missing data", async () => {
    for (const body of [
      { status: 401 },
      { status: 500 },
      { status: 200, body: "<html>" },
      { status: 200, body: { rows: [] } },
    ]) {
      await server.close();
      server = await double(() => body);
      const { duplicates, failures } = await read(true);
      expect([duplicates, failures].every((sample) => "missing" in sample)).toBe(true);
    }
  });

  test("a timeout is missing data", async () => {
    await server.close();
    server = await double(
      () => new Promise((resolve) => setTimeout(() => resolve({ status: 200, body: { data: [] } }), 600)),
    );
    expect((await read(true)).duplicates).toHaveProperty(
      "missing",
      expect.stringContaining("no response within 300 ms"),
    );
  });

  test("fetches result pages until the runs cover the trigger's window, and reports missing data if they never do", async () => {
    await server.close();
    const page = (from: number) => Array.from({ length: 250 }, (_, i) => run(from + i * 0.1));
    let deepest = 3_000;
    server = await double(({ path, query }) =>
      path === "/ops/ingestion/runs"
        ? {
            status: 200,
            body: { data: query.get("page") === "3" ? page(deepest) : page(Number(query.get("page")) * 30) },
          }
        : { status: 200, body: [] },
    );
    expect((await read()).duplicates).toHaveProperty("count");
    expect(server.requests.filter((request) => request.path === "/ops/ingestion/runs")).toHaveLength(3);
    deepest = 100;
    expect((await read()).duplicates).toHaveProperty("missing", expect.stringContaining("do not reach back"));
  });
});
