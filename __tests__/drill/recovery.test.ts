/** The recovery drill: what it waits for, when it fails, and that it heals all it breaks. */
import { Command } from "commander";
import { Duration } from "../../contracts/units";
import { AlertSink } from "../../lab/doubles/exchange/alerts";
import { addLabDrills } from "../../lab/drills/command";
import {
  hasRecoveredInTime,
  runFaultRecoveryScenario,
  isUnalertedOutage,
  type LabHealth,
  type RecoveryDrillLabOperations,
} from "../../lab/drills/recovery/cell";
import { measureAlertDelivery, receivedAlertsSchema } from "../../lab/drills/recovery/paging";
import { measureApiDowntime } from "../../lab/drills/recovery/api-downtime";
import {
  listQuickRecoveryScenarios,
  RECOVERY_DRILL_FAULTS,
  OPERATIONS_TO_INTERRUPT_WITH_FAULT,
  sampleFaultRecoveryScenarios,
  findFaultSkipReason,
} from "../../lab/drills/recovery/matrix";
import { findDeployingJobs } from "../../lab/drills/recovery/lab";
import type { LoadTestResult } from "../../lab/commands/load/tally";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { double } from "../guardian/support/doubles";
import { useEmptyFolder } from "../keys/kit/support/fixture";
import { everything, withoutVault } from "../jobs/support/example-environment";

const SECOND = 1_000;

/** Double of a lab in which the worker stays down for some time after a fault ends. */
class LabDouble implements RecoveryDrillLabOperations {
  time = 0;
  broken = false;
  backAt = -Infinity;
  twoMs = 0;
  noneMs = 0;
  notServingMs = 0;
  brokenAt = Infinity;
  pagesAfterMs = 15 * SECOND;
  heartbeat: "steady" | "withheld" | "never" = "steady";
  readonly deadManInterval = Duration.seconds(60);
  readonly done: string[] = [];
  constructor(private readonly comesBackAfterMs: number) {}

  now = (): number => this.time;
  wait = async ({ milliseconds }: { readonly milliseconds: number }): Promise<void> => void (this.time += milliseconds);
  readonly saidAt: number[] = [];
  say = (): void => void this.saidAt.push(this.time);
  checkHealth = async (): Promise<LabHealth> => {
    const down = this.broken || this.time - this.backAt < this.comesBackAfterMs;
    return down ? { problems: ["gvfx-worker: 0 of 1 healthy"], down: ["gvfx-worker"] } : { problems: [], down: [] };
  };
  begin = async ({ id }: { readonly id: string }) => {
    this.done.push(`begin ${id}`);
    return async () => void this.done.push(`end ${id}`);
  };
  injectFault = async ({ id }: { readonly id: string }): Promise<void> => {
    this.broken = true;
    this.brokenAt = this.time;
    this.done.push(`take away ${id}`);
  };
  healFault = async (): Promise<void> => {
    this.broken = false;
    this.backAt = this.time;
    this.done.push("bring back");
  };
  requests = { sent: 100, failed: 10 };
  traffic = async () => [this.requests as LoadTestResult];
  workers = async () => ({ twoMs: this.twoMs, noneMs: this.noneMs });
  notServing = async () => this.notServingMs;
  wallNow = this.now;
  received = async () => {
    const pagedAt = this.brokenAt + this.pagesAfterMs;
    const endedAt = this.broken ? Infinity : this.backAt;
    const alerts = [
      { at: pagedAt, body: { kind: "outage", severity: "critical", causes: "vault" } },
      {
        at: Math.max(pagedAt, endedAt + this.comesBackAfterMs + 15 * SECOND),
        body: { kind: "outage", severity: "info" },
      },
    ];
    const beats = Array.from({ length: this.time / (30 * SECOND) + 1 }, (_, index) => ({ at: index * 30 * SECOND }));
    const withheld = beats.filter(({ at }) => at < this.brokenAt || at > endedAt);
    return {
      alerts: alerts.filter(({ at }) => at <= this.time),
      heartbeats: { steady: beats, withheld, never: [] }[this.heartbeat],
    };
  };
}

const [vault] = listQuickRecoveryScenarios();
const quorum = listQuickRecoveryScenarios().find(({ fault }) => fault.stopsNomad)!;

test("the recovery drill's quick mode has twelve fault scenarios, the first being a 90 s Vault outage during a worker deploy", () => {
  expect(listQuickRecoveryScenarios()).toHaveLength(12);
  expect([vault.fault.id, vault.moment.id, vault.lasts.seconds]).toEqual(["vault", "deploy-worker", 90]);
});

test("the Vault and Consul outage faults are skipped in a lab that has neither Vault nor separate Consul servers", () => {
  const leftOut = (env: typeof everything): string[] =>
    RECOVERY_DRILL_FAULTS.filter((fault) => !fault.tailnet && findFaultSkipReason(fault, env, {})).map(({ id }) => id);
  expect([leftOut(everything), leftOut(withoutVault)]).toEqual([[], ["vault", "consul"]]);
});

test("the drill measures the time from a fault's end until the lab stays healthy, and names the last service to recover", async () => {
  const result = await runFaultRecoveryScenario(vault, new LabDouble(30 * SECOND));
  expect(result).toMatchObject({ fault: "vault", healthyAfterSeconds: 30, down: { "gvfx-worker": 29 }, problems: [] });
  expect(hasRecoveredInTime(result)).toBe(true);
});

test("the drill starts its deploy before injecting a fault that stops Nomad, and after injecting any other fault", async () => {
  const [first, second] = [new LabDouble(0), new LabDouble(0)];
  await runFaultRecoveryScenario(vault, first);
  await runFaultRecoveryScenario(quorum, second);
  expect(first.done.slice(0, 2)).toEqual(["take away vault", "begin deploy-worker"]);
  expect(second.done.slice(0, 2)).toEqual(["begin deploy-worker", "take away quorum"]);
});

test("a run counts as not recovered if the lab recovers too late or never, or if two workers ran at once", async () => {
  expect(hasRecoveredInTime(await runFaultRecoveryScenario(vault, new LabDouble(121 * SECOND)))).toBe(false);
  const never = await runFaultRecoveryScenario(vault, new LabDouble(3_600 * SECOND));
  expect([never.healthyAfterSeconds, never.problems]).toEqual([null, ["gvfx-worker: 0 of 1 healthy"]]);
  const two = new LabDouble(0);
  two.twoMs = 1;
  expect(hasRecoveredInTime(await runFaultRecoveryScenario(vault, two))).toBe(false);
});

test.each<[string, Partial<LabDouble>]>([
  ["no request", { requests: { sent: 0, failed: 0 } }],
  ["no answered request", { requests: { sent: 9, failed: 9 } }],
  ["no tick of any worker", { noneMs: Infinity }],
])("a run with %s is inconclusive, although the lab is healthy again", async (_title, lab) => {
  await expect(runFaultRecoveryScenario(vault, Object.assign(new LabDouble(0), lab))).rejects.toThrow(
    /inconclusive.*\nFix: /,
  );
});

test("a deployment whose status cannot be read counts as still in progress", async () => {
  const deployment = async (id: string) => (id === "a" ? "successful" : Promise.reject(new Error("no leader")));
  expect(await findDeployingJobs({ deployment }, [{ id: "a" }, { id: "b" }])).toEqual([
    expect.stringMatching(/^b: .*no leader/),
  ]);
});

test("reports progress during a long fault and a long recovery", async () => {
  const lab = new LabDouble(200 * SECOND);
  await runFaultRecoveryScenario({ ...vault, lasts: Duration.minutes(10) }, lab);
  const times = [0, ...lab.saidAt, lab.time];
  expect(Math.max(...times.slice(1).map((at, index) => at - times[index]))).toBeLessThanOrEqual(30 * SECOND);
});

test("a service that the drill stopped is started again, even if the drill fails in between", async () => {
  const lab = new LabDouble(0);
  lab.begin = async () => Promise.reject(new Error("Nomad refused the job"));
  await expect(runFaultRecoveryScenario(vault, lab)).rejects.toThrow("refused");
  expect(lab.done).toEqual(["take away vault", "bring back"]);
});

test("the recovery drill does not run on an unhealthy lab", async () => {
  const lab = new LabDouble(0);
  lab.broken = true;
  await expect(runFaultRecoveryScenario(vault, lab)).rejects.toThrow(
    /unhealthy, so the drill would be inconclusive: gvfx-worker/,
  );
  expect(lab.done).toEqual([]);
});

test("a seeded sample of scenarios is deterministic, has each fault once, and covers every operation that a fault can interrupt", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const cells = sampleFaultRecoveryScenarios(seed);
    expect(cells.map(({ fault }) => fault)).toEqual(RECOVERY_DRILL_FAULTS);
    expect(new Set(cells.filter(({ fault }) => !fault.tailnet).map(({ moment }) => moment))).toEqual(
      new Set(OPERATIONS_TO_INTERRUPT_WITH_FAULT),
    );
    expect(sampleFaultRecoveryScenarios(seed)).toEqual(cells);
    expect(sampleFaultRecoveryScenarios(seed + 1)).not.toEqual(cells);
  }
});

describe("alerts during the recovery drill", () => {
  const run = (lab: Partial<LabDouble>) =>
    runFaultRecoveryScenario(sampleFaultRecoveryScenarios(1)[0], Object.assign(new LabDouble(0), lab));

  test.each([
    [5, 20],
    [33, 33],
    [68, 65],
  ])(
    "a fault that triggers an alert after %d s is kept active for %d s, and the drill waits for the alert to resolve",
    async (afterSeconds, lastsSeconds) => {
      expect(await run({ pagesAfterMs: afterSeconds * SECOND })).toMatchObject({
        lastsSeconds,
        page: { afterSeconds },
        causes: ["vault"],
        resolutions: 1,
        longestHeartbeatGapSeconds: 30,
      });
    },
  );

  test.each<[Partial<LabDouble>, boolean]>([
    [{ noneMs: 60_000 }, true],
    [{ notServingMs: 60_000 }, true],
    [{ noneMs: 60_000, pagesAfterMs: 60_001 }, true],
    [{ noneMs: 60_000, heartbeat: "never" }, true],
    [{ noneMs: 60_000, pagesAfterMs: 60_000 }, false],
    [{ noneMs: 60_000, heartbeat: "withheld" }, false],
    [{ noneMs: 59_000 }, false],
  ])("a run with %j counts as an outage that alerted nobody: %s", async (lab, silent) => {
    expect(isUnalertedOutage(await run({ pagesAfterMs: Infinity, ...lab }))).toBe(silent);
  });

  test("the time to alert is measured to this fault's critical alert, ignoring warnings and an earlier fault's late alert", async () => {
    const sink = new AlertSink();
    const bodies = [
      { severity: "critical", at: new Date(0).toISOString(), causes: "vault" },
      "plain text",
      { severity: "warning" },
      { kind: "outage", severity: "critical", causes: "consul node:server-1" },
    ];
    for (const [index, body] of bodies.entries())
      await sink.handle(
        new Request("http://sink/alerts", { method: "POST", body: JSON.stringify(body) }),
        "test",
        (index + 1) * SECOND,
      );
    await sink.handle(new Request("http://sink/heartbeat"), "test", 0);
    await sink.handle(new Request("http://sink/heartbeat?of=backup"), "test", 5 * SECOND);
    const received = receivedAlertsSchema.parse(
      await (await sink.handle(new Request("http://sink/lab/alerts"), "test", 0)).json(),
    );
    expect(measureAlertDelivery(received, SECOND, 9 * SECOND, Duration.seconds(60))).toMatchObject({
      page: { afterSeconds: 3 },
      causes: ["consul", "node:server-1"],
      longestHeartbeatGapSeconds: 9,
      unresolved: true,
    });
  });

  test("API downtime counts only the time during which every gateway fails", async () => {
    let time = 0;
    const stop = new AbortController();
    const down = await double(() => ({ status: 503 }));
    const flaky = await double(() => ({ status: [2_000, 6_000, 8_000].includes(time) ? 500 : 200 }));
    const wait = async (ms: number): Promise<void> => {
      time += ms;
      if (time > 12_000) stop.abort();
    };
    try {
      expect(await measureApiDowntime([down.url, flaky.url], "t", stop.signal, { now: () => time, wait })).toBe(4_000);
    } finally {
      await Promise.all([down.close(), flaky.close()]);
    }
  });
});

describe("the recovery drill's command", () => {
  // It writes its results below the working folder.
  useEmptyFolder();

  async function call(comesBackAfterMs: number, args: readonly string[], lab: Partial<LabDouble> = {}) {
    const [written, errorOutput]: string[][] = [[], []];
    const before = process.exitCode;
    const closed: boolean[] = [];
    const command = addLabDrills(new Command("drill"), {
      variables: { GVFX_ENV: "lab" },
      write: (text) => written.push(text),
      logError: (text) => errorOutput.push(text),
      recovery: async () => ({
        scene: Object.assign(new LabDouble(comesBackAfterMs), lab),
        close: async () => void closed.push(true),
      }),
    });
    try {
      await parsed(command, ["recovery", ...args], (text) => errorOutput.push(text));
      expect(closed).toEqual([true]);
      return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
    } finally {
      process.exitCode = before;
    }
  }

  test("prints the recovery time of each fault scenario, and ends with a summary table", async () => {
    const args = ["--faults", "vault,power", "--moments", "steady", "--lasts", "20s"];
    const said = await call(20 * SECOND, args);
    expectTranscript("drill recovery", args, said);
    expect(said.status).toBe(0);
  });

  test("runs the scenarios sampled with seed 1 by default, and --faults reruns the same scenarios for only the named faults", async () => {
    const cells = async (...args: string[]) => {
      const { results } = JSON.parse((await call(0, ["--json", ...args])).written) as {
        results: { fault: string; moment: string }[];
      };
      return results.map(({ fault, moment }) => [fault, moment]);
    };
    const all = await cells();
    expect(all).toEqual(sampleFaultRecoveryScenarios(1).map(({ fault, moment }) => [fault.id, moment.id]));
    expect(await cells("--seed", "1", "--faults", "node,consul")).toEqual(
      all.filter(([fault]) => ["node", "consul"].includes(fault)),
    );
  });

  test("an outage that triggers no alert fails the drill, although everything recovers", async () => {
    const args = ["--seed", "1", "--faults", "consul"];
    const said = await call(0, args, { noneMs: 70_000, pagesAfterMs: Infinity });
    expectTranscript("drill recovery", args, said, [], "silent outage");
    expect(said.status).toBe(1);
  });

  test("a fault that needs manual repair ends the drill, since it would distort the next results", async () => {
    const args = ["--moments", "steady", "--lasts", "20s"];
    const said = await call(3_600 * SECOND, args);
    expectTranscript("drill recovery", args, said, [], "needs a hand");
    expect(said.status).toBe(1);
  });
});
