import { request } from "node:http";
import { BackendDouble, WAYS_TO_BREAK, type WayToBreak } from "./support/backend-double";
import { DnsDouble } from "./support/dns-double";
import { describeWithHaproxy, LiveGateway, text, until } from "./support/live-gateway";

const CHANGING = ["POST", "PUT", "PATCH", "DELETE"] as const;
// The real ordinary timeout is 50 s, which no test waits for.
const SHORT_TIMEOUT = ["timeout server 50s", "timeout server 300ms"] as const;
const REPLAY_ALLOWED = ["  http-request disable-l7-retry unless safe_method\n", ""] as const;

function call(url: string, method: string, keep = false): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request(
      url,
      { method, agent: false, headers: { connection: keep ? "keep-alive" : "close" } },
      (response) => {
        response.resume().on("close", () => resolve(response.statusCode ?? 0));
      },
    );
    sent.on("error", reject);
    // The body is small, like an order: a request that exceeds HAProxy's buffer (16 KiB) could never be replayed.
    sent.end(method === "GET" ? undefined : "an order");
  });
}

describeWithHaproxy("the real HAProxy", () => {
  let dns: DnsDouble;
  let backends: BackendDouble[];
  let gateway: LiveGateway;
  let planted: LiveGateway;
  /** A gateway with the real timeout: fifty concurrent calls may take this process longer than the short one. */
  let patient: LiveGateway;

  beforeAll(async () => {
    dns = await DnsDouble.start();
    backends = [await BackendDouble.start(), await BackendDouble.start(), await BackendDouble.start()];
    dns.services.set(
      "_gvfx-api-alloc",
      backends.map(({ port }) => port),
    );
    gateway = await LiveGateway.start({ dnsPort: dns.port, changes: [SHORT_TIMEOUT] });
    planted = await LiveGateway.start({ dnsPort: dns.port, changes: [SHORT_TIMEOUT, REPLAY_ALLOWED] });
    patient = await LiveGateway.start({ dnsPort: dns.port });
    for (const g of [gateway, planted, patient]) {
      const seen = new Set<string>();
      await until(
        async () =>
          seen.add(await text(`${g.api}/answer`)).size >= 3 && backends.every(({ port }) => seen.has(`from ${port}`)),
        "all backends take part",
      );
    }
  });
  afterAll(async () => {
    await Promise.all([gateway.stop(), planted.stop(), patient.stop()]);
    await Promise.all(backends.map((b) => b.stop()));
    dns.stop();
  });
  beforeEach(() => backends.forEach((b) => b.received.splice(0)));

  const arrived = (method: string, way: WayToBreak) =>
    backends.flatMap((b) => b.received).filter((line) => line === `${method} /${way}`).length;

  test.each(WAYS_TO_BREAK)("a failing backend (%s) receives a write exactly once", async (way) => {
    await Promise.all([...CHANGING, "GET"].map((method) => call(`${gateway.api}/${way}`, method).catch(() => 0)));
    expect(Object.fromEntries(CHANGING.map((method) => [method, arrived(method, way)]))).toEqual({
      POST: 1,
      PUT: 1,
      PATCH: 1,
      DELETE: 1,
    });
    expect(arrived("GET", way)).toBeGreaterThanOrEqual(1);
  });

  test("a read is retried on another replica when no response arrives", async () => {
    await call(`${gateway.api}/close`, "GET").catch(() => 0);
    expect(arrived("GET", "close")).toBe(4);
  });

  test("control case: without the disable-l7-retry rule, a POST whose connection is closed reaches the backends several times", async () => {
    await call(`${planted.api}/close`, "POST").catch(() => 0);
    expect(arrived("POST", "close")).toBeGreaterThan(1);
  });

  test("a slow request succeeds on a route with an extended timeout, and gets 504 on an ordinary route", async () => {
    await expect(
      Promise.all([call(`${gateway.api}/ops/trading/reconcile`, "POST"), call(`${gateway.api}/wait/800`, "POST")]),
    ).resolves.toEqual([200, 504]);
  });

  test("a backend connection lasts only while a call is in flight, even if the caller keeps its own open", async () => {
    const open = () => backends.reduce((sum, b) => sum + b.connections.size, 0);
    await until(() => open() === 0, "no connection of an earlier call");
    const inFlight = call(`${gateway.api}/wait/200`, "POST", true);
    await until(() => open() === 1, "the call is a connection");
    await inFlight;
    const answeredAt = performance.now();
    await until(() => open() === 0, "the connection is closed");
    expect(performance.now() - answeredAt).toBeLessThan(200);
  });

  test("a request of any method is retried on another replica if the connection is refused, before health checks notice the failure", async () => {
    const { port } = backends[0];
    await backends[0].stop();
    const statuses = await Promise.all(
      Array.from({ length: 10 }, () => [...CHANGING, "GET"])
        .flat()
        .map((method) => call(`${patient.api}/answer`, method)),
    );
    expect(statuses).toEqual(statuses.map(() => 200));
    const received = backends.slice(1).flatMap((b) => b.received);
    expect(received).toHaveLength(statuses.length);
    // Proves that the refusing backend was tried: HAProxy's log marks a redispatched call with +.
    await until(() => /\/\+1 \d+\/\d+ /.test(patient.log), "a retry in the log");
    backends[0] = await BackendDouble.start(port);
  });
});
