/** Two real procedures at once: in each step of one, an operator at a second machine begins another. */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import { GUARDIAN_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import { isLegacyConvexUrl } from "../../migration/data-move/steps/safety-checks";
import { buildDataMoveSettings } from "../../migration/data-move/settings";
import { listMoveIds, getDataMovesFolder } from "../../migration/data-move/journal";
import type { LeaseStatus } from "../../scripts/worker/assess";
import { describeUnless } from "../systems/terraform/support/terraform";
import { clearHalt, expectHaltAndResume } from "./support/lab-cli";
import {
  apiToken,
  requestConsul,
  DATA_MOVE_TIMEOUT_MS,
  dataTestsMissing,
  environment,
  eventually,
  GVFX_LAB,
  gvfxData,
  gvfxLease,
  namespace,
  nomadJson,
  onLegacy,
  setJobStopped,
} from "./support/lab-fixture";
import { REMOVE_WORKER_GUARD } from "./support/legacy-guard";
import { awaitAlert, type ReceivedAlert } from "./support/received-alerts";
import { expectOneWorkerDuring } from "./support/worker-ticks";

const { traffic, workerOwner } = kvPaths(namespace);
const MOVES = getDataMovesFolder("lab");
const { commands } = environment.legacy;
const setKey = (path: string, value: string) => requestConsul(`/v1/kv/${path}`, { method: "PUT", body: value });

interface Ended {
  readonly status: number;
  readonly said: string;
}
interface Intrusion extends Ended {
  readonly at: string;
  readonly typed: string;
}

/** Runs a gvfx command line. @param onLine called for each output line, with a function that interrupts the process */
function gvfx(typed: string, onLine: (line: string, interrupt: () => void) => void = () => undefined): Promise<Ended> {
  const child = spawn(process.execPath, ["scripts/gvfx.mjs", ...typed.split(" ")], {
    env: { ...process.env, ...GVFX_LAB },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let said = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => {
      const text = chunk.toString("utf8");
      said += text;
      for (const line of text.split("\n")) onLine(line, () => void child.kill("SIGINT"));
    });
  return new Promise((done, failed) => {
    child.once("error", failed);
    child.once("close", (status) => done({ status: status ?? -1, said }));
  });
}

/**
 * Runs a command, and starts one of `others` in each of its steps. Each of those runs to completion alongside the later
 * steps.
 */
async function withOthers(
  typed: string,
  others: readonly string[],
): Promise<Ended & { readonly intrusions: readonly Intrusion[] }> {
  const begun: Promise<Intrusion>[] = [];
  const ended = await gvfx(typed, (line) => {
    const [at] = /^\d+\/\d+ .*/.exec(line) ?? [];
    // The first step only inspects, so it conflicts with nothing.
    if (at === undefined || at.startsWith("1/")) return;
    const other = others[begun.length % others.length];
    begun.push(gvfx(other).then((end) => ({ ...end, at, typed: other })));
  });
  return { ...ended, intrusions: await Promise.all(begun) };
}

/**
 * Returns the commands that a claim refused. Some fail for another reason first, and the last ones may start after the
 * procedure has ended.
 */
const refused = (intrusions: readonly Intrusion[]): readonly Intrusion[] =>
  intrusions.filter(
    ({ status, said }) =>
      status === 1 && /is unfinished[,;.]|is in progress, and running both|another run is in progress/.test(said),
  );
const didSomething = (intrusions: readonly Intrusion[], typed: string): readonly Intrusion[] =>
  intrusions.filter((other) => other.typed.startsWith(typed) && other.status === 0);

/** Reads the app's kill switch through the gateway. @param to value to set first */
async function killSwitch(to?: boolean): Promise<unknown> {
  const api = "http://127.0.0.1:18787";
  const headers = { authorization: `Bearer ${await apiToken()}`, "x-ops-role": "operator", "x-actor": "e2e" };
  if (to !== undefined) {
    const [{ id }] = (await (await fetch(`${api}/agents`, { headers })).json()) as [{ id: string }];
    const body = JSON.stringify({ enabled: to });
    await fetch(`${api}/agents/${id}/kill-switch`, {
      method: "POST",
      headers: { ...headers, "content-type": "application/json" },
      body,
    });
  }
  return (await fetch(`${api}/agent/config`, { headers })).json();
}

/**
 * Waits until halfway between two passes of the worker's monitor, a minute apart: the guardian cannot see a second
 * worker in phase.
 */
async function awaitMonitorMidpoint(): Promise<void> {
  const headers = { authorization: `Bearer ${await apiToken()}` };
  await eventually(150, async () => {
    const response = await fetch("http://127.0.0.1:18787/data-sources/status", { headers });
    const rows = (await response.json()) as { source_type: string; updated_at: string }[];
    const ageMs = Date.now() - Date.parse(rows.find(({ source_type }) => source_type === "trades")!.updated_at);
    expect(Math.abs(ageMs - 28_000)).toBeLessThan(5_000);
  });
}

/** Returns the guardian's entries about the worker in the cutover ledger. */
async function guardianSaid(since: Date): Promise<readonly string[]> {
  const at = `namespace=${namespace}`;
  const entries = await nomadJson<{ Path: string; CreateTime: number }[]>(
    `/v1/vars?prefix=${GUARDIAN_LEDGER_PATH_PREFIX}&${at}`,
  );
  // Nomad accepts 100 connections from one address, and the ledger grows by an entry a minute.
  const all = entries
    .filter(({ CreateTime }) => CreateTime / 1e6 >= since.getTime())
    .map(({ Path }) => nomadJson<{ Items: Record<string, string> }>(`/v1/var/${Path}?${at}`));
  return (await Promise.all(all))
    .filter(({ Items }) => Items.kind === "one-worker" && new Date(Items.at) >= since)
    .map(({ Items }) => Items.summary);
}

const lease = () => gvfxLease<LeaseStatus>("status");

describeUnless(dataTestsMissing(), "two procedures at once", () => {
  beforeAll(async () => {
    rmSync(MOVES, { recursive: true, force: true });
    await setKey(traffic, "legacy");
    await setKey(workerOwner, "legacy");
    await onLegacy(REMOVE_WORKER_GUARD, commands.startApi!, commands.startWorker, commands.startFrontend);
    await eventually(60, async () => expect((await lease()).verdict).toBe("unleased"));
  }, 120_000);
  afterAll(async () => {
    if (listMoveIds(MOVES).length > 0) await gvfxData(["move", "undo", "--give-up-new-writes"], [0, 1, 2]);
    await clearHalt();
    await onLegacy("scripts/stop-worker.sh");
    await setKey(workerOwner, "nomad");
    await eventually(90, async () => expect((await lease()).healthy).toBe(true));
  }, 300_000);

  test(
    "in each step of a data move, conflicting commands are refused, and one worker runs",
    async () => {
      const { status, said, intrusions } = await withOthers("data move --replace-everything", [
        "lease give nomad --legacy-worker-stopped",
        "data backfill --pairs BTC-USDT",
        "secrets restart gvfx-worker",
        "drill failover",
        "data close-runs --on legacy",
      ]);
      expect([status, said.slice(-2_000)]).toEqual([0, expect.stringContaining("finished")]);
      expect(didSomething(intrusions, "lease give")).toEqual([]);
      expect(refused(intrusions).length).toBeGreaterThan(12);
      expect(await lease()).toMatchObject({ exit: 0, owner: "legacy", verdict: "unleased" });
    },
    DATA_MOVE_TIMEOUT_MS,
  );

  test("a data move after a finished one is refused, and data move status still reports the finished one", async () => {
    expect((await gvfx("data move --replace-everything")).status).toBe(1);
    expect(listMoveIds(MOVES)).toHaveLength(2);
    expect((await gvfx("data move status")).said).toContain(`Data move ${listMoveIds(MOVES)[0]}: finished`);
  }, 60_000);

  test("a running cutover refuses conflicting commands, and an interrupted rollback reports whether a worker is running", async () => {
    await gvfxData(["backfill", "--gold", "--fresh"], [0, 1]);
    // Gaps that only Nomad's worker fills give status 1. The cutover's gates judge the data.
    await gvfxData(["coverage", "--gold", "--wait", "4m"], [0, 1]);
    const { status, said, intrusions } = await withOthers("cutover run", [
      "lease give legacy",
      "data move --replace-everything",
      "cutover run",
      "data import missing.zip --to nomad",
    ]);
    expect([status, said.slice(-2_000)]).toEqual([0, expect.stringContaining("is done")]);
    // A cutover conflicts with nothing until its first change, and legacy already has the worker.
    const changed = intrusions.filter(({ at }) => Number.parseInt(at, 10) > 6);
    expect([didSomething(changed, "lease give"), didSomething(changed, "data move")]).toEqual([[], []]);
    expect(refused(changed).length).toBeGreaterThan(1);
    expect(await lease()).toMatchObject({ exit: 0, owner: "nomad", verdict: "held" });

    // A legacy worker started by hand, without its guard: both workers write into the one Convex now.
    await awaitMonitorMidpoint();
    const startedAt = new Date();
    await onLegacy(REMOVE_WORKER_GUARD, commands.startWorker);
    expect(await lease()).toMatchObject({ exit: 1, verdict: "two" });
    expect((await gvfx("status")).said).toMatch(/^TWO WORKERS RUN/);
    await awaitAlert(startedAt, 200, ({ summary }) => summary.startsWith("TWO WORKERS"));
    expect(await killSwitch()).toMatchObject({ kill_switch: true });
    await onLegacy("scripts/stop-worker.sh");
    // The guardian keeps the switch on until the evidence has left its window. Only an operator clears it.
    const { window } = environment.cutover.rollback.duplicateIngestionRuns;
    const isOver = ({ summary }: ReceivedAlert) => summary.startsWith("One worker runs again");
    expect((await awaitAlert(new Date(), window.seconds + 120, isOver)).filter(isOver)).toHaveLength(1);
    expect(await killSwitch()).toMatchObject({ kill_switch: true });
    await killSwitch(false);

    // The guardian also reports when no worker runs.
    await expectOneWorkerDuring(async () => {
      const stoppedAt = new Date();
      await setJobStopped(JOBS.worker, true);
      await eventually(60, async () =>
        expect(await guardianSaid(stoppedAt)).toContainEqual(expect.stringMatching(/^NO WORKER RUNS/)),
      );
      await setJobStopped(JOBS.worker, false);
      await eventually(60, async () => expect(await lease()).toMatchObject({ exit: 0, verdict: "held" }));
    });

    const stopped = await gvfx("cutover roll-back --data", (line, interrupt) => {
      if (/^2\/\d+ /.test(line)) interrupt();
    });
    expect(stopped.status).toBe(130);
    expect(stopped.said).toMatch(
      /Interrupted at legacy-worker\..*\n(NOW NO WORKER RUNS|Now one worker runs, legacy's)/,
    );
    expect((await gvfx("cutover status")).said).toMatch(/NOW NO WORKER RUNS|Now one worker runs, legacy's/);
    expect((await gvfx("lease give nomad --legacy-worker-stopped")).said).toContain("cutover roll-back");
  }, 2_100_000);

  test("resuming cutover roll-back --data points the legacy host at its own Convex again, which still has its data from before the move", async () => {
    const { status, said } = await gvfx("cutover roll-back");
    expect([status, said.slice(-2_000)]).toEqual([0, expect.stringContaining("is back at legacy")]);
    expect(said).toContain("which matches the move's snapshot");
    expect((await gvfx("cutover status")).said).toMatch(/: rolled back[^]*to cut over again: .*\n$/);
    const { output } = await onLegacy('. backend/.env; echo "$CONVEX_URL"');
    expect(isLegacyConvexUrl(output.trim(), buildDataMoveSettings(environment))).toBe(true);
    expect(
      (await gvfxData(["diff", join(MOVES, listMoveIds(MOVES)[0], "legacy.zip"), "--against", "legacy"], [0, 1])).said,
    ).not.toMatch(/^ *\w*trades +[\d,]+ +[1-9]/m);
    expect(await lease()).toMatchObject({ exit: 0, owner: "legacy", verdict: "unleased" });
    await expectHaltAndResume();
  }, 600_000);
});
