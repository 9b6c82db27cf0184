/** Tests the pages for the environment's `services`, and the halt's alert about those that hold the exchange's key. */
import { guardianJob } from "../../../constructs/jobs/guardian";
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import type { GuardianConfig } from "../../../runtime/guardian/config";
import { formatHaltRecord } from "../../../runtime/guardian/halt-record";
import { pinned } from "../../jobs/support/example-environment";
import { KEYS } from "../support/doubles";
import { ServiceDouble } from "./support/service";
import { MINUTE, SECOND, Simulation } from "./support/simulation";

const environment = parseEnvironment("production", {
  ...production,
  services: {
    redis: { image: "redis:8", port: 6379, volume: "/data" },
    bot: { image: "bot:1", secrets: ["BINGX_API_KEY"] },
    web: { image: "nginx:1", port: 8080, replicas: 2 },
  },
});
const [{ templates = [] }] = guardianJob(environment, pinned).group.tasks;
const SETTINGS: GuardianConfig = JSON.parse(templates.find((it) => it.destination === "local/settings.json")!.data);

let sim: Simulation;
let redis: ServiceDouble, bot: ServiceDouble, web: ServiceDouble;
beforeEach(async () => {
  sim = new Simulation();
  sim.settings = { ...SETTINGS, alerts: sim.settings.alerts };
  redis = new ServiceDouble("gvfx-svc-redis", sim.clock);
  bot = new ServiceDouble("gvfx-svc-bot", sim.clock);
  web = new ServiceDouble("gvfx-svc-web", sim.clock, 2);
  sim.platform.services.push(redis, bot, web);
  await sim.start();
  await sim.advance(MINUTE);
});
const listChanges = () => sim.listChanges().filter((change) => / service:/.test(change));

test.each<[string, string, RegExp, () => unknown]>([
  ["its task is dead", "redis", /is down \(on server-1/, () => (redis.replicas = ["dead"])],
  ["its check fails", "redis", /health check fails/, () => (redis.replicas = ["failing-check"])],
  ["it cannot be placed", "redis", /placed no further/, () => (redis.replicas = [])],
  ["it is stopped", "redis", /is stopped/, () => (redis.state = "stopped")],
  ["it has no port and its task is dead", "bot", /is down/, () => (bot.replicas = ["dead"])],
])("a service pages once within 36 s if %s, and is resolved afterwards", async (_, service, summary, fail) => {
  fail();
  await sim.advance(29 * SECOND);
  expect(sim.received).toEqual([]);
  await sim.advance(7 * SECOND);
  expect(sim.received).toMatchObject([
    { kind: "service", severity: "critical", service, summary: expect.stringMatching(summary) },
  ]);
  await sim.advance(5 * MINUTE);
  for (const it of [redis, bot]) Object.assign(it, { state: "registered", replicas: ["healthy"] });
  await sim.advance(16 * SECOND);
  expect(sim.listChanges()).toEqual([`new service:${service}`, `resolved service:${service}`]);
});

test("a missing replica is a warning, which becomes critical with the last one", async () => {
  web.replicas = ["healthy"];
  await sim.advance(3 * MINUTE);
  web.replicas = ["dead"];
  await sim.advance(MINUTE);
  expect(sim.received).toMatchObject([
    { change: "new", severity: "warning", summary: expect.stringContaining("1 of 2") },
    { change: "worse", severity: "critical" },
  ]);
});

test("a crash loop pages although each restart succeeds, and is resolved once it has ended", async () => {
  for (let crashes = 0; crashes < 8; crashes++) {
    expect(listChanges()).toEqual(crashes < 3 ? [] : ["new service:bot"]);
    bot.restart();
    await sim.advance(MINUTE);
  }
  await sim.advance(8 * MINUTE);
  expect(listChanges()).toEqual(["new service:bot", "resolved service:bot"]);
});

test("restarts by the operator, two crashes of each replica, and a short fault do not page", async () => {
  for (let times = 0; times < 4; times++) {
    redis.restart(0, "Restart Signaled");
    web.restart(times % 2);
    bot.replicas = ["dead"];
    await sim.advance(20 * SECOND);
    bot.replicas = ["healthy"];
    await sim.advance(20 * SECOND);
  }
  expect(sim.received).toEqual([]);
});

test("a first deploy pages only once it has outlasted its healthy deadline", async () => {
  redis.state = "purged";
  await sim.advance(5 * MINUTE);
  Object.assign(redis, { state: "registered", deployment: "running", replicas: [] });
  await sim.advance(5 * MINUTE);
  expect(sim.received).toEqual([]);
  await sim.advance(MINUTE);
  expect(listChanges()).toEqual(["new service:redis"]);
});

test("removing a block sends no page, and resolves an open one, whichever stack is deployed first", async () => {
  web.isHiddenInConsul = true;
  redis.replicas = bot.replicas = ["dead"];
  await sim.advance(MINUTE);
  redis.state = web.state = "purged";
  await sim.advance(2 * MINUTE);
  expect(await sim.listOpen()).toEqual(["service:bot"]);
  sim.settings = { ...sim.settings, services: undefined };
  await sim.start();
  await sim.advance(2 * MINUTE);
  expect(await sim.listOpen()).toEqual([]);
  expect(listChanges().join()).not.toContain("service:web");
});

test.each(["consul", "nomad"])("an outage of %s neither resolves a service's page nor adds one", async (fault) => {
  redis.replicas = ["failing-check"];
  await sim.advance(MINUTE);
  await sim.fail(fault, 5 * MINUTE);
  expect(listChanges()).toEqual(["new service:redis"]);
});

test("a planned downtime hides a service's fault until it ends", async () => {
  bot.state = "stopped";
  redis.replicas = ["dead"];
  await sim.fail("downtime", 5 * MINUTE);
  expect(sim.received).toEqual([]);
  bot.state = "registered";
  await sim.recover("downtime", MINUTE);
  expect(listChanges()).toEqual(["new service:redis"]);
});

test("the guardian reverts each service's failed deployment, and spreads the replicated ones", () => {
  expect(SETTINGS.givenUpJobs.ids).toEqual(expect.arrayContaining([redis.job, bot.job, web.job]));
  expect(SETTINGS.spread.ids.filter((id) => id.includes("svc"))).toEqual([web.job]);
});

test("the alert of a halt names the service that holds the exchange's key, and no other", async () => {
  const since = new Date(sim.clock.now).toISOString();
  sim.platform.kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "halted", since, reason: "bad fills" }));
  await sim.advance(20 * SECOND);
  expect(sim.received.find(({ kind }) => kind === "trading-halt")?.summary.match(/gvfx-svc-\w+/g)).toEqual([bot.job]);
});
