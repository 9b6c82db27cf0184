/** The counters from which a release reads the error rate, on the real HAProxy with doubles of the API and of DNS. */
import { setTimeout as pause } from "node:timers/promises";
import { NO_RETRY_HEADER } from "../../contracts/http";
import { readGatewayRequestCounts, readGatewayTradingState } from "../../scripts/systems/app/gateway";
import { request } from "../../scripts/systems/http";
import { BackendDouble } from "./support/backend-double";
import { DnsDouble } from "./support/dns-double";
import { describeWithHaproxy, LiveGateway, until } from "./support/live-gateway";

describeWithHaproxy("the gateway's request counters", () => {
  let dns: DnsDouble;
  let backend: BackendDouble;
  let gateway: LiveGateway;
  beforeAll(async () => {
    [dns, backend] = await Promise.all([DnsDouble.start(), BackendDouble.start()]);
    dns.services.set("_gvfx-api-alloc", [backend.port]);
    gateway = await LiveGateway.start({ dnsPort: dns.port, legacyPort: backend.port });
    await gateway.serves();
    await until(
      async () => (await request(`${gateway.api}/answer`, { method: "POST" })).status === 200,
      "writes are served",
    );
  });
  afterAll(async () => {
    await gateway.stop();
    await backend.stop();
    dns.stop();
  });

  async function count(url: string, options: Parameters<typeof request>[1] = {}) {
    const before = (await readGatewayRequestCounts(gateway.rlService)).api;
    await request(url, options);
    const { attempts, failures } = (await readGatewayRequestCounts(gateway.rlService)).api;
    return [failures - before.failures, attempts - before.attempts];
  }

  test("a request is counted once, however often it is retried", async () => {
    expect(await count(`${gateway.api}/answer`)).toEqual([0, 1]);
    backend.received.length = 0;
    expect([await count(`${gateway.api}/error`), backend.received.splice(0).length]).toEqual([[1, 1], 4]);
    const probe = { headers: { [NO_RETRY_HEADER]: "1" } };
    expect([await count(`${gateway.api}/error`, probe), backend.received.length]).toEqual([[1, 1], 1]);
    expect(await count(`${gateway.api}/error`, { method: "POST" })).toEqual([1, 1]);
    expect(await count(`${gateway.api}/close`, { method: "POST" })).toEqual([1, 1]);
  });

  test("an order still counts as in flight after its client disconnects, while the API has not answered", async () => {
    const caller = new AbortController();
    const countInFlight = async () => (await readGatewayTradingState(gateway.api)).inFlight;
    backend.received.length = 0;
    const order = fetch(`${gateway.api}/hang`, { method: "POST", signal: caller.signal }).catch(() => undefined);
    await until(() => backend.received.length > 0, "the API has the order");
    caller.abort();
    await Promise.all([order, pause(1_000)]);
    expect(await countInFlight()).toBe(1);
  });

  test("the counts exclude requests to legacy, to other services, and those that a trading halt refuses", async () => {
    expect(await count(`${gateway.api}/error`, { headers: { "x-gvfx-side": "legacy" } })).toEqual([0, 0]);
    expect(await count(`${gateway.frontend}/`)).toEqual([0, 0]);
    gateway.writeSwitches("nomad", "open", "halted");
    const order = `${gateway.api}/agent/enable`;
    await until(async () => (await request(order, { method: "POST" })).status !== 200, "trading is halted");
    expect(await count(order, { method: "POST" })).toEqual([0, 0]);
  });
});
