/** Tests the notice of a time without a guardian on a simulated clock. The nodes and Nomad's variable are doubles. */
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import { CutoverLedgerWriter } from "../../runtime/guardian/ledger";
import { MonitoringGapMonitor } from "../../runtime/guardian/monitoring-gaps";
import { readAlertHistory } from "../../scripts/health/history/alerts";
import { double, NomadVariables } from "./support/doubles";

const CHECK_INTERVAL_MS = 4_000;
const START = Date.UTC(2026, 2, 1, 2);

let elapsed: number;
let clockStep: number;
let bootedAt: Record<string, number>;
let stored: string | undefined;
let writes: number;
let isNomadUp: boolean;
let downtimeUntil: number | undefined;
let paged: string[];
let alerts: Record<string, string>[];
let guardian: MonitoringGapMonitor;

const now = (): number => START + elapsed + clockStep;
const wait = (seconds: number): void => void (elapsed += seconds * 1_000);

function start(node: string = "server-1"): MonitoringGapMonitor {
  return (guardian = new MonitoringGapMonitor(
    {
      readNode: () => ({ node, bootId: `${node} ${bootedAt[node]}`, uptimeMs: elapsed - bootedAt[node] }),
      readStoredState: () => (isNomadUp ? Promise.resolve(stored) : Promise.reject(new Error("no leader"))),
      findDowntimeEnd: () => downtimeUntil,
    },
    { now, steadyNow: now, log: () => undefined },
    {
      notify: ({ facts, ...message }) => void alerts.push({ ...message, ...facts }),
      listOpenKeys: () => paged,
      hasSilence: () => false,
    },
  ));
}

function store(): void {
  const state = JSON.stringify({ checkpoint: guardian.checkpoint });
  if (isNomadUp && guardian.hasRead && state !== stored) [stored, writes] = [state, writes + 1];
}

async function run(seconds: number): Promise<void> {
  for (const end = elapsed + seconds * 1_000; elapsed < end; elapsed += CHECK_INTERVAL_MS) {
    await guardian.check();
    store();
  }
}

function stop(): void {
  guardian.stop();
  store();
}

function boot(): void {
  bootedAt = { "server-1": elapsed, "server-2": elapsed };
}

beforeEach(async () => {
  [elapsed, clockStep, stored, writes, isNomadUp, downtimeUntil] = [0, 0, undefined, 0, true, undefined];
  [paged, alerts, bootedAt] = [[], [], { "server-1": -86_400_000, "server-2": -86_400_000 }];
  start();
  // The last checkpoint is written at 64 s, and is as old as it can be.
  await run(124);
});

test.each(["server-1", "server-2"])(
  "after a 100 s power loss, a guardian that starts on %s sends one monitoring gap warning, even if it restarts again",
  async (node) => {
    wait(100);
    boot();
    wait(25);
    start(node);
    await run(12);
    start(node);
    await run(600);
    expect(alerts).toEqual([
      {
        kind: "monitoring-gap",
        severity: "warning",
        from: "2026-03-01T02:01:04.000Z",
        to: "2026-03-01T02:04:09.000Z",
        cause: "reboot",
        summary:
          "No guardian ran for up to 3 min 5 s, from its last checkpoint at 2026-03-01 02:01:04 UTC to 2026-03-01 02:04:09 UTC. " +
          `Node ${node} booted at 2026-03-01 02:03:44 UTC, after a power loss, crash or reboot. ` +
          "Ingestion and trading may have stopped without an alert. " +
          "Fix: run gvfx status, and check that the trading agent runs and that the positions match the exchange's.",
      },
    ]);
  },
);

test.each([0, -3_600_000])(
  "a 30 s monitoring gap caused by a reboot is reported with its true length when the clock is %i ms off",
  async (step) => {
    stop();
    boot();
    wait(30);
    clockStep = step;
    start();
    await run(12);
    expect(alerts).toMatchObject([{ cause: "reboot", summary: expect.stringContaining("ran for 30.0 s") }]);
  },
);

test.each([
  ["a crash and restart", false, 25, "server-1", []],
  ["a deploy", true, 85, "server-1", []],
  ["a drain", true, 85, "server-2", []],
  ["a stopped job", true, 95, "server-1", ["stopped"]],
  ["a guardian that cannot start", false, 35, "server-1", ["unknown"]],
  ["a failover that did not page", false, 35, "server-2", ["unknown"]],
])("a monitoring gap is reported only if it exceeds its limit: %s", async (_, isStopped, seconds, node, causes) => {
  if (isStopped) stop();
  wait(seconds);
  start(node);
  await run(120);
  expect(alerts.map(({ cause }) => cause)).toEqual(causes);
});

test.each([
  [45, "node:server-1", 0],
  [45, "api", 1],
  [3_600, "node:server-1", 1],
])(
  "a guardian failover of %i s, with an outage alert open for %s, sends %i monitoring gap warnings",
  async (seconds, id, count) => {
    wait(seconds);
    start("server-2");
    await run(28);
    paged = [id];
    await run(120);
    expect(alerts).toHaveLength(count);
  },
);

test("no gap is reported on a first start, or when the stored state has no checkpoint", async () => {
  for (stored of [undefined, '{"pages":[]}', "not JSON"]) {
    wait(3_600);
    boot();
    start();
    await run(60);
    expect(JSON.parse(stored!)).toHaveProperty("checkpoint.at");
  }
  expect(alerts).toEqual([]);
});

test.each([
  [650, false, []],
  [700, false, ["stopped"]],
  [300, true, ["reboot"]],
])(
  "a monitoring gap of %i s in a planned downtime of 600 s (node rebooted: %s) sends warnings with the causes %j",
  async (seconds, reboots, causes) => {
    downtimeUntil = now() + 600_000;
    stop();
    wait(seconds - 20);
    if (reboots) boot();
    wait(20);
    downtimeUntil = undefined;
    start();
    await run(60);
    expect(alerts.map(({ cause }) => cause)).toEqual(causes);
  },
);

test("a monitoring gap that begins after a planned downtime has ended is reported", async () => {
  downtimeUntil = now() + 3_600_000;
  await run(8);
  downtimeUntil = undefined;
  await run(8);
  wait(300);
  start();
  await run(12);
  expect(alerts).toHaveLength(1);
});

test.each([3_600_000, -3_600_000])("a clock jump of %i ms is not reported as a monitoring gap", async (step) => {
  await run(8);
  clockStep += step;
  await run(4);
  start("server-2");
  await run(60);
  stop();
  clockStep += step;
  start("server-2");
  await run(60);
  expect(alerts).toEqual([]);
});

test.each([
  [false, 1],
  [true, 0],
])(
  "a guardian suspended for ten minutes (replaced meanwhile: %s) sends %i monitoring gap warnings",
  async (isReplaced, count) => {
    const suspended = guardian;
    if (isReplaced) {
      start("server-2");
      await run(600);
    } else wait(600);
    guardian = suspended;
    await run(120);
    expect(alerts).toHaveLength(count);
  },
);

test("a reported monitoring gap ends at the guardian's start time, even if Nomad becomes reachable only later", async () => {
  wait(300);
  isNomadUp = false;
  start();
  const to = new Date(now()).toISOString();
  await run(200);
  isNomadUp = true;
  await run(12);
  expect(alerts).toMatchObject([{ to }]);
});

test("if a guardian is stopped before it has evaluated a gap, the next guardian reports the gap", async () => {
  wait(40);
  start("server-2");
  await run(12);
  stop();
  start("server-2");
  await run(60);
  expect(alerts).toMatchObject([{ from: "2026-03-01T02:01:04.000Z" }]);
});

test("the guardian writes its checkpoint 60 times an hour", async () => {
  writes = 0;
  await run(3_600);
  expect([writes, alerts]).toEqual([60, []]);
});

test("status --since reads a monitoring gap warning from the guardian's ledger in Nomad variables", async () => {
  wait(300);
  start();
  await run(12);
  const variables = new NomadVariables();
  const nomad = await double((request) =>
    request.path === "/v1/vars"
      ? { status: 200, body: [...variables.entries.keys()].map((Path) => ({ Path })) }
      : variables.answer(request),
  );
  try {
    const settings = { folder: GUARDIAN_LEDGER_PATH_PREFIX, namespace: "gvfx", writer: "a" };
    const ledger = new CutoverLedgerWriter(
      settings,
      { address: nomad.url, token: "" },
      { now, steadyNow: now, log: () => undefined },
    );
    ledger.append(alerts[0].kind, alerts[0]);
    await ledger.backlog.flush();
    const connection = { env: {}, nomad: () => ({ addresses: [nomad.url], namespace: "gvfx", token: "" }) };
    const { events, missing } = await readAlertHistory(connection as never, START, now());
    expect([events.map((event) => event.then), missing]).toEqual([[alerts[0].summary], []]);
  } finally {
    await nomad.close();
  }
});
