/**
 * A real data move, with the operator's commands: every kind of value goes from legacy's Convex to the platform's and
 * back.
 */
import { spawn } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { toConvexDatabaseName } from "../../constructs/jobs/postgres";
import { kvPaths } from "../../contracts/kv";
import { writeDataset } from "../../lab/dataset/write";
import { listMoveIds, getDataMovesFolder } from "../../migration/data-move/journal";
import type { DataMoveStatusSummary } from "../../migration/data-move/status";
import type { SnapshotValidationReport, TableDiff } from "../../migration/snapshot/types";
import { describeUnless } from "../systems/terraform/support/terraform";
import { clearHalt, expectHaltAndResume, gvfx } from "./support/lab-cli";
import {
  onLegacy,
  requestApp,
  requestConsul,
  environment,
  eventually,
  GVFX_LAB,
  gvfxData,
  gvfxLease,
  inMachine,
  DATA_MOVE_TIMEOUT_MS,
  dataTestsMissing,
  namespace,
  query,
} from "./support/lab-fixture";
import { REMOVE_WORKER_GUARD } from "./support/legacy-guard";
import { readRunbook } from "./support/runbook-parts";

const { workerOwner, traffic, evidence } = kvPaths(namespace);
const MOVES = getDataMovesFolder(environment.name);
const PAGE = readRunbook("data-move", environment);
const MIB = 2 ** 20;
/** Seconds to wait for an ingestion run. The worker's double starts one every ten seconds. */
const A_RUN = 30;

const json = async <T>(args: readonly string[], accept?: readonly number[]): Promise<T> =>
  JSON.parse((await gvfxData([...args, "--json"], accept)).output) as T;

const legacyEnv = async (): Promise<string> =>
  (await inMachine("legacy", "cat", "/home/trader/tv-goldviewfx/backend/.env")).output;
const consulKey = async (path: string): Promise<string> => (await requestConsul(`/v1/kv/${path}?raw`)).text;
const { commands } = environment.legacy;
/** Starts the legacy processes that write and are not running, as the legacy host's login user. */
const startLegacy = () => onLegacy(REMOVE_WORKER_GUARD, commands.startApi!, commands.startWorker);
/** Stops the legacy worker, so that Nomad's can take over. */
const stopLegacyWorker = () => onLegacy("scripts/stop-worker.sh");
const newestRun = async (): Promise<string> =>
  (await query<{ data: readonly { readonly started_at: string }[] }>("ingestion_runs:list", { page: 1, page_size: 1 }))
    .data[0]?.started_at ?? "";
/** Matches the test data set's tables. The app's own tables change while the lab runs. */
const OURS = /^(set_|_storage$)/;
const ofOurs = (tables: readonly TableDiff[]) =>
  tables
    .filter(({ table }) => OURS.test(table))
    .map(({ table, added, removed, changed }) => ({ table, added, removed, changed }));
const same = (tables: readonly TableDiff[]) =>
  ofOurs(tables).map(({ table }) => ({ table, added: 0, removed: 0, changed: 0 }));

/** Starts a move, and kills it without clean-up once its output matches `sign`. */
async function killedAt(sign: RegExp, ...args: string[]): Promise<void> {
  const child = spawn(process.execPath, ["scripts/gvfx.mjs", "data", ...args], {
    env: { ...process.env, ...GVFX_LAB },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let said = "";
  await new Promise<void>((done, failed) => {
    const check = (chunk: Buffer): void => {
      said += chunk.toString("utf8");
      if (sign.test(said)) child.kill("SIGKILL");
    };
    child.stdout.on("data", check);
    child.stderr.on("data", check);
    child.once("error", failed);
    child.once("close", (_status, signal) =>
      signal === "SIGKILL" ? done() : failed(new Error(`it ended before it said ${sign}:\n${said}`)),
    );
  });
}

describeUnless(dataTestsMissing(), "the data move", () => {
  let folder: string;
  let set: string;
  let kept: string;
  let envBefore: string;
  let trafficBefore: string;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-move-"));
    set = join(folder, "set.zip");
    kept = join(folder, "kept.zip");
    // An earlier lab's journal does not apply to this lab.
    rmSync(MOVES, { recursive: true, force: true });
    // Nomad's worker stands by and its API gets no traffic, so legacy is the only writer of the moved data.
    trafficBefore = await consulKey(traffic);
    await requestConsul(`/v1/kv/${traffic}`, { method: "PUT", body: "legacy" });
    await requestConsul(`/v1/kv/${workerOwner}`, { method: "PUT", body: "legacy" });
    await startLegacy();
    envBefore = await legacyEnv();
    await writeDataset(set, { seed: 6, bytes: 24 * MIB });
  }, 120_000);
  afterAll(async () => {
    const last = await json<DataMoveStatusSummary | null>(["move", "status"], [0, 1]);
    const undone =
      last && last.state !== "undone" ? await gvfxData(["move", "undo", "--give-up-new-writes"], [0, 1, 2]) : undefined;
    // Restores the lab's normal state: an interrupted undo may have left the legacy processes stopped.
    await startLegacy();
    await clearHalt();
    await requestConsul(`/v1/kv/${traffic}`, { method: "PUT", body: trafficBefore });
    await stopLegacyWorker();
    await requestConsul(`/v1/kv/${workerOwner}`, { method: "PUT", body: "nomad" });
    await eventually(90, async () => expect((await gvfxLease<{ healthy: boolean }>("status")).healthy).toBe(true));
    rmSync(folder, { recursive: true, force: true });
    if (undone && undone.status !== 0) throw new Error(`the data move was not undone:\n${undone.said}`);
  }, 480_000);

  test("gvfx data admin-key succeeds for the platform's and the legacy Convex without printing the key", async () => {
    for (const args of [["--store"], ["--side", "legacy"]]) {
      const { said } = await gvfxData(["admin-key", ...args]);
      expect(said).not.toMatch(/\|01[0-9a-f]{40}/);
    }
  }, 60_000);

  test("a data set with every kind of value is imported into legacy's Convex and exported byte for byte", async () => {
    const report = await json<SnapshotValidationReport>(["validate", set]);
    expect(report.problems).toEqual([]);
    expect(report.tables.filter(({ documents }) => documents > 0).length).toBeGreaterThan(3);
    expect(report.files!.count).toBeGreaterThan(10);
    await gvfxData(["export", "--from", "legacy", "--out", kept]);
    await gvfxData(["import", set, "--to", "legacy", "--replace-everything"], [0, 1]);
    const back = join(folder, "back.zip");
    await gvfxData(["export", "--from", "legacy", "--out", back]);
    const { tables } = await json<{ tables: TableDiff[] }>(["diff", set, back], [0, 1]);
    expect(ofOurs(tables)).toEqual(same(tables));
    expect(ofOurs(tables).length).toBeGreaterThan(4);
  }, 300_000);

  test("a truncated export and a file that is not an export are refused, and the error names the file", async () => {
    const cut = join(folder, "cut.zip");
    copyFileSync(set, cut);
    truncateSync(cut, Math.floor(statSync(set).size / 2));
    const refused = await gvfxData(["import", cut, "--to", "nomad", "--replace-everything"], [1, 2]);
    expect(refused.status).not.toBe(0);
    expect(refused.said).toContain("cut.zip");
    const none = await gvfxData(["validate", "package.json"], [1, 2]);
    expect(none.said).toMatch(/package\.json/);
  }, 120_000);

  test("an import into a non-empty Convex is refused without --replace-everything", async () => {
    const refused = await gvfxData(["import", set, "--to", "nomad"], [1]);
    expect(refused.said).toMatch(/--replace-everything/);
  }, 120_000);

  test(
    "a move killed midway reports its status and resumes, and legacy then writes into the platform's Convex",
    async () => {
      await gvfxData(["move", "--dry-run", "--replace-everything"]);
      // The step's title: the preflight's estimate names the import too.
      await killedAt(/^\d+\/\d+ Import /m, "move", "--replace-everything");
      expect((await gvfxData(["move", "status"], [0, 1])).status).toBe(1);
      // A second move is refused while the first has not ended.
      expect((await gvfxData(["move", "--replace-everything"], [1])).said).toMatch(/--resume/);
      await gvfx(PAGE.resume);
      expect(await consulKey(`${evidence}/data-move`)).toBe("pass");
      expect((await json<DataMoveStatusSummary>(["move", "status"])).backup).toEqual({
        walChain: "intact",
        baseBackup: expect.any(String),
      });
      expect(JSON.parse(await consulKey(`${evidence}/data-move.record`))).toMatchObject({ environment: "lab" });
      const lines = (text: string) => text.split("\n").filter((line) => !/^(CONVEX|TIMESCALE)_URL=/.test(line));
      expect(lines(await legacyEnv())).toEqual(lines(envBefore));
      expect(await legacyEnv()).not.toBe(envBefore);
      // Legacy's ingested data is in the platform's Postgres, and ingestion continues there.
      const trades = async () => Number((await requestApp("SELECT count(*) FROM bingx_trades"))[0]);
      const moved = await trades();
      expect(moved).toBeGreaterThan(0);
      await eventually(A_RUN, async () => expect(await trades()).toBeGreaterThan(moved));
      const before = await newestRun();
      await eventually(A_RUN, async () => expect((await newestRun()) > before).toBe(true));
    },
    DATA_MOVE_TIMEOUT_MS,
  );

  test("the data in the platform's Convex matches the original exactly, and still matches after it is imported back into the legacy Convex", async () => {
    const there = join(folder, "there.zip");
    await gvfxData(["export", "--from", "nomad", "--out", there]);
    const { tables } = await json<{ tables: TableDiff[] }>(["diff", set, there], [0, 1]);
    expect(ofOurs(tables)).toEqual(same(tables));
    await gvfxData(["import", there, "--to", "legacy", "--replace-everything"]);
    const back = await json<{ tables: TableDiff[] }>(["diff", there, "--against", "legacy"], [0, 1]);
    expect(ofOurs(back.tables)).toEqual(same(back.tables));
    // Legacy's own Convex has no writer now, so only the runs that the import closed may differ.
    expect(
      back.tables.filter(
        ({ table, added, removed, changed }) => table !== "ingestion_runs" && added + removed + changed > 0,
      ),
    ).toEqual([]);
    // An undo restores legacy's original data.
    const [move] = listMoveIds(MOVES);
    await gvfxData(["import", join(MOVES, move, "legacy.zip"), "--to", "legacy", "--replace-everything"]);
  }, 300_000);

  test("undoing the move frees the Postgres disk space that the imported data used", async () => {
    const database = toConvexDatabaseName(environment.dataPlane.convexInstance);
    const size = async () => Number((await requestApp(`SELECT pg_database_size('${database}')`))[0]);
    const before = await size();
    expect(await gvfx(`${PAGE.undo} --give-up-new-writes`)).not.toMatch(/not erased|still use disk space/);
    // The data set has 18 MiB of documents.
    expect(await size()).toBeLessThan(before - 10 * MIB);
    await expectHaltAndResume();
  }, 600_000);
});
