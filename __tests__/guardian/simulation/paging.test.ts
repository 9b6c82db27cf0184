/** Tests the alerts of the whole guardian, case by case. */
import { INCIDENTS_VARIABLE } from "../../../contracts/variables";
import { REPORTED_FAILED_RUNS_VARIABLE } from "../../../contracts/declared-runs";
import { TOKENS } from "../support/doubles";
import { HOUR, MINUTE, SECOND, Simulation, START } from "./support/simulation";
import stateOf120 from "./state-of-1.2.0.json";

let sim: Simulation;
beforeEach(async () => {
  sim = await new Simulation().start();
  await sim.advance(2 * MINUTE);
});

const listOpen = () => sim.listOpen();
const lastSummary = () => sim.received.at(-1)?.summary;

describe("an alert that is already open", () => {
  test.each<[string, string, string, () => unknown, RegExp]>([
    [
      "an unknown short in the same symbol",
      "long",
      "positions:books",
      () => sim.faults.add("short"),
      /exchange: XAUT-USDT short is 50/,
    ],
    ["a liquidation", "long", "positions:books", () => (sim.platform.sizes.long = 0), /long is 0 at the exchange/],
    ["a larger difference", "long", "positions:books", () => (sim.platform.sizes.long = 9), /long is 9 at/],
    [
      "a disk that goes from 86 to 100 %",
      "disk",
      "measured:DiskFull:server-1:/dev/sda1",
      () => (sim.values.disk = 100),
      /100 % full/,
    ],
    ["40 failed orders instead of 1", "orders", "measured:OrdersFailed", () => (sim.values.orders = 40), /: 40/],
    [
      "a certificate's last week",
      "certificate",
      "measured:CertificateEnds:witness",
      () => (sim.values.certificate = 6e5),
      /600000/,
    ],
    [
      "another pair's candles",
      "candles:BTC-USDT",
      "market-data:differing",
      () => sim.faults.add("candles:ETH-USDT"),
      /ETH-USDT 1h/,
    ],
    ["another stale feed", "feed:ticker", "measured:FeedsSilent", () => sim.faults.add("feed:funding"), /: funding of/],
    [
      "a job's new cause",
      "rehearsal-run",
      "failed-run:gvfx-backup-rehearsal",
      () => (sim.platform.cause = "no image"),
      /no image/,
    ],
    [
      "a backup's new cause",
      "backup-run",
      "backup:failed",
      () => (sim.platform.cause = "no repository"),
      /no repository/,
    ],
    ["an outage that spreads", "frontend", "outage", () => sim.faults.add("worker"), /NO WORKER RUNS/],
  ])(
    "is sent again when its fault gets worse (%s), even if it is silenced",
    async (_, fault, page, worsen, summary) => {
      await sim.fail(fault, 6 * MINUTE);
      await sim.silence((await listOpen())[0], 24 * HOUR);
      await sim.start();
      await sim.advance(3 * MINUTE);
      worsen();
      await sim.advance(2 * MINUTE);
      expect(sim.listChanges()).toEqual([`new ${page}`, `worse ${page}`]);
      expect(lastSummary()).toMatch(summary);
      expect((await sim.readPages()).pages.at(-1)).not.toHaveProperty("silencedUntil");
    },
  );

  test("is sent again when the cause of an app problem changes, but not when only the numbers in its message change", async () => {
    for (const cause of ["timeout after 31 s", "timeout after 47 s", "no table"]) {
      sim.platform.problems = { candles: `Market data was not compared (${cause})` };
      await sim.advance(6 * MINUTE);
    }
    expect(sim.listChanges()).toEqual(["new app:candles", "worse app:candles"]);
  });
});

describe("reminders", () => {
  test("a critical page repeats hourly through restarts, with its kind and fields, until it is resolved", async () => {
    await sim.fail("worker", 40 * MINUTE);
    await sim.start();
    await sim.advance(90 * MINUTE);
    sim.faults.clear();
    await sim.advance(70 * MINUTE);
    expect(sim.listChanges()).toEqual(["new", "reminder", "reminder", "resolved"].map((it) => `${it} outage`));
    expect(sim.received[1]).toMatchObject({
      kind: "one-worker",
      severity: "critical",
      symptoms: "worker",
      owner: "nomad",
    });
    expect(Math.floor((sim.received[1].receivedAt - sim.received[0].receivedAt) / MINUTE)).toBe(60);
  });

  test("critical reminders that are due together share one message, which omits warnings", async () => {
    await sim.fail("kill-switch agent long volume", 125 * MINUTE);
    const reminders = sim.received.filter(({ change }) => change === "reminder");
    expect(reminders).toMatchObject(Array(2).fill({ kind: "reminder", severity: "critical", pages: { length: 3 } }));
    expect(reminders[0].summary.split("\n")).toHaveLength(3);
  });

  test("alerts.repeatIntervalMs sets how often an open critical alert is repeated", async () => {
    sim.settings.alerts.repeatIntervalMs = 10 * MINUTE;
    await sim.start();
    await sim.fail("key", 25 * MINUTE);
    expect(sim.listChanges()).toEqual(["new", "reminder", "reminder"].map((it) => `${it} positions:key`));
  });
});

describe("inhibition", () => {
  test.each(["frontend", "rl-service", "vault", "node:server-2"])(
    "an outage of %s does not suppress the page for a stale market data feed",
    async (fault) => {
      await sim.fail(fault, MINUTE);
      await sim.fail("feed:ticker", MINUTE);
      expect(sim.listChanges()).toContain("new measured:FeedsSilent");
    },
  );

  test("once the worker has recovered, a stale market data feed pages, although the outage page is still open", async () => {
    await sim.fail("frontend worker", MINUTE);
    sim.faults.delete("worker");
    await sim.fail("feed:ticker", 8 * MINUTE);
    expect(sim.listChanges()).toEqual(["new outage", "new measured:FeedsSilent"]);
  });

  test("the loss of the data node sends one page, and the failures that it causes send none", async () => {
    // Once legacy is retired, no trigger advises a rollback.
    sim.settings = { ...sim.settings, legacyHealthUrl: undefined };
    await sim.start();
    await sim.fail("node:server-1 postgres convex objectstore worker", 2 * MINUTE);
    await sim.fail("feed:ticker errors lag backup-run", 20 * MINUTE);
    sim.faults.clear();
    await sim.advance(20 * MINUTE);
    expect(sim.listChanges()).toEqual(["new outage", "resolved outage"]);
  });
});

describe("an alert silence", () => {
  test("stops an alert's reminders until the silence expires, and the alert stays listed as open", async () => {
    await sim.fail("kill-switch", MINUTE);
    await sim.silence("outage:kill-switch", 2 * HOUR);
    await sim.advance(119 * MINUTE);
    expect([sim.received.length, (await sim.readPages()).pages]).toMatchObject([
      1,
      [{ silencedUntil: expect.any(String) }],
    ]);
    expect((await sim.guardian.call("GET", "/metrics")).text).toMatch(
      /_page{id="outage:kill-switch".*silenced_until="2027/,
    );
    await sim.advance(2 * MINUTE);
    expect(sim.listChanges().at(-1)).toBe("reminder outage:kill-switch");
  });

  test("of the data node suppresses pages for its reboot, but not for the other node or a position difference", async () => {
    await sim.silence("outage:node:server-1", 20 * MINUTE);
    await sim.fail("node:server-1 postgres convex objectstore worker", 5 * MINUTE);
    expect([sim.received, await listOpen()]).toEqual([[], ["outage:node:server-1"]]);
    sim.faults.delete("node:server-1");
    await sim.advance(MINUTE);
    sim.faults.clear();
    await sim.advance(MINUTE);
    expect(sim.received).toEqual([]);
    await sim.fail("node:server-2 long", 2 * MINUTE);
    expect(sim.listChanges()).toEqual(["new outage", "new positions:books"]);
  });

  test("of the non-data node suppresses pages for a failover, but not for Postgres or a worker that stays down", async () => {
    await sim.silence("outage:node:server-2", 24 * HOUR);
    await sim.fail("node:server-2 worker", 2 * MINUTE);
    expect(sim.received).toEqual([]);
    await sim.advance(2 * MINUTE);
    await sim.fail("postgres", MINUTE);
    expect(sim.received).toMatchObject([{ symptoms: "worker" }, { causes: "service:postgres" }]);
  });

  test("of a node that is up does not suppress a Postgres outage", async () => {
    await sim.silence("outage:node:server-1", HOUR);
    await sim.fail("postgres", 30 * SECOND);
    expect(sim.listChanges()).toEqual(["new outage"]);
  });

  test("of the guardian's own node suppresses the monitoring gap notice for its reboot", async () => {
    await sim.silence("outage:node:server-2", 20 * MINUTE);
    await sim.guardian.terminate();
    await sim.advance(2 * MINUTE);
    await sim.start("server-2", sim.clock.now - MINUTE);
    await sim.advance(5 * MINUTE);
    expect(sim.received).toEqual([]);
  });

  test("of a node no longer suppresses the outage page once it expires while the node is still down", async () => {
    await sim.silence("outage:node:server-2", 5 * MINUTE);
    await sim.fail("node:server-2", 5 * MINUTE + 5 * SECOND);
    expect(sim.received).toMatchObject([{ causes: "node:server-2", change: "new" }]);
  });
});

describe("delivery", () => {
  test.each(["kill", "terminate"] as const)(
    "an undelivered page is still reported after its fault has ended and the guardian was replaced (%s)",
    async (end) => {
      sim.destination = () => ({ status: 503 });
      await sim.fail("orders", 10 * MINUTE);
      sim.faults.clear();
      await sim.advance(MINUTE);
      await sim.guardian[end]();
      sim.destination = undefined;
      await sim.start("server-1");
      await sim.advance(MINUTE);
      expect(sim.received).toMatchObject([
        { kind: "summary", change: "resolved", severity: "warning", pages: [{ id: "measured:OrdersFailed" }] },
      ]);
      expect(lastSummary()).toContain("Failed orders");
    },
  );

  test.each(["nomad", "consul"])(
    "a guardian that starts while %s is down sends new alerts, and later also resolves the alerts that its predecessor stored",
    async (fault) => {
      await sim.fail("late-backup", MINUTE);
      sim.faults.add(fault);
      await sim.start();
      await sim.fail("disk", MINUTE);
      expect(sim.listChanges().sort()).toEqual([
        "new late:backup",
        "new measured:DiskFull:server-1:/dev/sda1",
        "new outage",
      ]);
      sim.faults.clear();
      await sim.advance(2 * MINUTE);
      expect(sim.listChanges().filter((it) => it.startsWith("resolved"))).toHaveLength(3);
    },
  );

  test.each<[string, Simulation["destination"]]>([
    ["asks for 31 minutes", () => ({ status: 429, headers: { "retry-after": "1860" } })],
    ["asks for a day in its body", () => ({ status: 429, body: { parameters: { retry_after: 86_400 } } })],
    ["never answers", () => ({ status: 0 })],
    ["refuses connections", () => undefined],
  ])("a critical page is tried at least every minute if the destination %s", async (_, destination) => {
    sim.destination = destination;
    await sim.fail("worker", 15 * MINUTE);
    const times = [...sim.attempts, sim.clock.now];
    expect(Math.max(...times.slice(1).map((at, index) => at - times[index]))).toBeLessThanOrEqual(MINUTE);
    expect(await sim.readPages()).toMatchObject({ undelivered: { count: 1 } });
  });

  test("a rate limit delays a warning for the Retry-After time, but does not delay a later critical page", async () => {
    sim.destination = () => ({ status: 429, headers: { "retry-after": "300" } });
    await sim.fail("volume", 4 * MINUTE);
    expect(sim.attempts).toHaveLength(1);
    sim.destination = undefined;
    await sim.fail("worker", 30 * SECOND);
    expect(sim.listChanges()).toEqual(["new outage", "new storage:backup:filling"]);
  });

  test("when undelivered alerts pile up, the stored queue stays within Nomad's variable size limit, and loses no page", async () => {
    sim.destination = () => undefined;
    sim.fullDisks = 200;
    for (const letter of "ghijklmnop") {
      sim.platform.cause = `${letter} ${"x".repeat(400)}`;
      await sim.fail("backup-run", 20 * SECOND);
    }
    sim.destination = undefined;
    await sim.start();
    await sim.advance(MINUTE);
    const critical = sim.received.filter(({ severity }) => severity === "critical");
    const paged = critical.flatMap(({ pages = [] }) => pages.map(({ id }) => id));
    expect([paged.length, paged.sort()]).toEqual([201, (await listOpen()).sort()]);
  });

  test.each(["OK (not found)", "OK (rate limited)"])(
    "a dead man's switch that answers heartbeats with %s fails the alert test, and raises a warning",
    async (reply) => {
      sim.heartbeatReply = reply;
      const { text } = await sim.guardian.call("POST", "/alerts/test", { authorization: `Bearer ${TOKENS.API_TOKEN}` });
      expect(JSON.parse(text).heartbeatError).toContain(reply);
      await sim.advance(11 * MINUTE);
      sim.heartbeatReply = "OK";
      await sim.advance(MINUTE);
      expect(sim.listChanges()).toEqual(["new heartbeat", "resolved heartbeat"]);
    },
  );
});

test.each([
  ["removed-socket", []],
  ["nomad", ["new outage"]],
])(
  "with a revoked Consul token and the simulated fault %s, the guardian sends the alerts %j and no heartbeat",
  async (fault, pages) => {
    const heartbeats = sim.heartbeats.length;
    await sim.fail(`revoked-token ${fault}`, 5 * MINUTE);
    expect([sim.listChanges(), sim.heartbeats.length]).toEqual([pages, heartbeats]);
  },
);

describe("a Prometheus alert", () => {
  test("stays open while Prometheus is down, which also pages, and is resolved once a new one has run without it", async () => {
    await sim.fail("disk", MINUTE);
    sim.isPrometheusUp = false;
    await sim.advance(14 * MINUTE);
    expect(await listOpen()).toHaveLength(1);
    await sim.advance(2 * MINUTE);
    expect(sim.received.at(-1)).toMatchObject({ severity: "warning", pages: [{ id: "prometheus:unread" }] });
    sim.faults.clear();
    sim.isPrometheusUp = true;
    await sim.advance(MINUTE);
    expect(await listOpen()).toEqual(["measured:DiskFull:server-1:/dev/sda1"]);
    await sim.advance(MINUTE);
    expect([await listOpen(), lastSummary()]).toEqual([[], expect.stringMatching(/^Resolved: .* 86 % full$/)]);
  });

  test("stays open while a new Prometheus has it pending, and does not page again when it fires", async () => {
    await sim.fail("disk", MINUTE);
    sim.alertState = "pending";
    await sim.advance(10 * MINUTE);
    sim.alertState = "firing";
    await sim.advance(MINUTE);
    expect(sim.listChanges()).toEqual(["new measured:DiskFull:server-1:/dev/sda1"]);
  });

  test("is closed if the environment no longer has metrics", async () => {
    await sim.fail("disk", MINUTE);
    [sim.isPrometheusUp, sim.settings] = [false, { ...sim.settings, prometheus: undefined }];
    await sim.start();
    await sim.advance(MINUTE);
    expect([await listOpen(), lastSummary()]).toEqual([[], expect.stringMatching(/^No longer checked/)]);
  });
});

test("the guardian's port refuses every request but a read, unless it has the token and comes from loopback", async () => {
  const callers = [
    [{}, "127.0.0.1"],
    [{ authorization: "Bearer wrong" }, "127.0.0.1"],
    [{ authorization: `Bearer ${TOKENS.API_TOKEN}` }, "100.64.0.9"],
  ] as const;
  for (const path of ["/alerts/test", "/api/v2/alerts", "/metrics", "/added-later"]) {
    for (const method of ["POST", "PUT", "PATCH", "DELETE"])
      for (const [headers, address] of callers)
        expect((await sim.guardian.call(method, path, headers, address)).status).toBe(403);
    await sim.guardian.call("GET", path);
  }
  await sim.advance(MINUTE);
  expect(sim.received).toEqual([]);
});

describe("alerts that were open before an upgrade from release 1.2.0", () => {
  // The file is what that release's guardian stored in this simulation, with these faults.
  const FAULTS = "frontend kill-switch agent long candles:BTC-USDT disk late-backup rehearsal-run volume";
  const IDS = stateOf120.pages.map(({ id }) => id).sort();
  async function upgrade(): Promise<void> {
    sim = new Simulation();
    sim.clock.now = START + 10 * MINUTE;
    sim.platform.variables.set(INCIDENTS_VARIABLE, { state: JSON.stringify(stateOf120) });
    sim.platform.variables.set(REPORTED_FAILED_RUNS_VARIABLE, { jobs: "{}" });
  }

  test("stay open, share one reminder instead of paging again, and are each resolved", async () => {
    await upgrade();
    for (const fault of FAULTS.split(" ")) sim.faults.add(fault);
    await sim.start();
    expect([IDS.length, (await listOpen()).sort()]).toEqual([9, IDS]);
    await sim.advance(10 * MINUTE);
    expect([(await listOpen()).sort(), sim.received]).toMatchObject([
      IDS,
      [{ change: "reminder", pages: { length: 9 } }],
    ]);
    await sim.fail("short", 2 * MINUTE);
    expect(sim.listChanges().at(-1)).toBe("worse positions:books");
    sim.faults.clear();
    await sim.advance(2 * MINUTE);
    expect([await listOpen(), sim.received.filter(({ change }) => change === "resolved").length]).toEqual([[], 9]);
  });

  test("are resolved with their original alert kind if their faults ended during the upgrade", async () => {
    await upgrade();
    await sim.start();
    await sim.advance(15 * MINUTE);
    const kinds = sim.received.filter(({ change }) => change === "resolved").map(({ kind }) => kind);
    expect(kinds.sort().join(" ")).toBe(
      "agent backup disk failed-run kill-switch market-data measured outage positions",
    );
  });
});
