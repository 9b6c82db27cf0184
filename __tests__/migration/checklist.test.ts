/** docs/migrate.md, and the next step that the CLI names. The acceptance run executes the page in a lab. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Command } from "commander";
import { parseEnvironment } from "../../environments/parse";
import { formatNextStep, printNextStep, recordChecklistCommandResult } from "../../migration/checklist/next-step";
import {
  listCutoverWarnings,
  readLocalMigrationProgress,
  readMigrationProgress,
  type MigrationProgress,
} from "../../migration/checklist/progress";
import { markWorkComplete } from "../../scripts/command/completion";
import { listStateFiles } from "../../scripts/keys/kit/files";
import { ConsulCluster } from "../../scripts/systems/consul/cluster";
import { put, stateText } from "../keys/kit/support/fixture";
import { createProgram } from "../../scripts/registry";
import { CHECKLIST, type MigrationMilestone } from "../../migration/checklist/steps";
import { CHECKLIST_PAGE, readChecklist } from "../build/docs/support/checklist-page";
import { colocated } from "../environments/support/colocated";
import { withRealMachines } from "../environments/support/real-machines";
import { loadEnvironmentIfMigrating } from "../../migration/add-on/hooks";

const env = parseEnvironment("production", withRealMachines(colocated));
const progress = (milestones: MigrationMilestone[], passed: string[] = []) => ({
  milestones: new Set(milestones),
  passed,
});
const stepNumber = (text = "") => Number(/^Next: step (\d+) /m.exec(text)?.[1]);
const BEFORE_CUTOVER: MigrationMilestone[] = ["deployed", "baseline", "moved", "kit", "current-kit"];
const LOCAL_CHECKS = ["alerts test", "data backfill --gold", "data backups --from s3"];

test("docs/migrate.md has at most 1,200 words, and each step says what to expect, whether trading stops and how to undo it", () => {
  const page = readFileSync(CHECKLIST_PAGE, "utf8");
  expect(page.trim().split(/\s+/).length).toBeLessThanOrEqual(1_200);
  expect(page.match(/^## Phase \d/gm)).toHaveLength(8);
  expect(readChecklist()).toHaveLength(page.match(/^### /gm)!.length);
  for (const { text } of readChecklist()) expect(text).toMatch(/\*\*Expected:\*\* .*\*\*Trading\*\* .*\*\*Undo:\*\* /);
});

test.each<[MigrationMilestone[], string[], string]>([
  [[], [], "images build"],
  [["deployed"], [], "kit create ~/gvfx-deployed.age"],
  [["deployed", "kit"], [], "alerts test"],
  [["deployed", "kit"], ["alerts test"], "perf --side legacy --record"],
  [["deployed", "kit", "baseline"], ["alerts test"], "data backups --from s3"],
  [["deployed", "kit", "baseline", "moved"], ["alerts test", "data backups --from s3"], "data backfill --gold"],
  [["deployed", "kit", "baseline", "moved"], LOCAL_CHECKS, "kit create ~/gvfx-before-cutover.age"],
  [BEFORE_CUTOVER, LOCAL_CHECKS, "cutover run"],
  // The baseline can no longer be recorded.
  [["deployed", "moved", "kit", "cut-over"], LOCAL_CHECKS, "smoke"],
])(
  "with the milestones %j reached and the checks %j passed, the suggested next migration step runs %s",
  (milestones, passed, command) => {
    const text = formatNextStep(env, progress(milestones, passed));
    expect(text).toContain(command);
    expect(readChecklist()[stepNumber(text) - 1].commands.join()).toContain(command);
  },
);

/** Parses a command line with the real command tree, without running it. */
function parse(line: string): Command {
  let command = createProgram(() => env);
  const words = line.split(" ");
  for (let child; (child = command.commands.find((it) => it.name() === words[0])); words.shift()) command = child;
  expect(command.parseOptions(words).unknown).toEqual([]);
  return command;
}
const record = (run: Command, exitCode = 0, milestones: MigrationMilestone[] = [...BEFORE_CUTOVER, "cut-over"]) =>
  recordChecklistCommandResult(progress(milestones), run, exitCode).passed;

const RECORDED_LINES = CHECKLIST.flatMap(({ id, provenBy, commands }) =>
  provenBy || id === "init" ? [] : commands.map(({ line }) => line),
);

test.each(RECORDED_LINES)("%s is recorded if it succeeds, and not if it fails", (line) => {
  expect([record(parse(line)), record(parse(line), 1), record(parse(line), 2)]).toEqual([[line], [], []]);
});

test.each([
  ["smoke --side nomad --json", "smoke"],
  ["data coverage --gold", "data coverage --gold --wait 20m"],
  ["data backups --all --from=s3", "data backups --from s3"],
  ["images push --source /elsewhere", "images push --source ../tv-goldviewfx"],
])("%s counts as %s", (typed, line) => expect(record(parse(typed))).toEqual([line]));

test.each([
  "smoke --side legacy",
  "perf --side legacy",
  "perf --record",
  "sections --expect closed",
  "data backups",
  "data backups --from local",
  "data backfill",
  "data backfill --gold --pairs BTC-USDT",
  "data backfill --gold --side legacy",
  "data coverage --gold --pairs BTC-USDT",
  "images build --source . --only backend",
])("%s is not the run that a step names, and is not recorded", (line) => expect(record(parse(line))).toEqual([]));

test("an option that the checklist does not know keeps a run from being recorded", () => {
  const smoke = parse("smoke").option("--dry-run");
  smoke.parseOptions(["--dry-run"]);
  expect(record(smoke)).toEqual([]);
});

test("a backfill that loaded every pair is recorded despite remaining gaps, but not before the move", () => {
  const backfill = parse("data backfill --gold");
  markWorkComplete(backfill);
  expect([record(backfill, 1), record(backfill, 1, ["deployed"])]).toEqual([["data backfill --gold"], []]);
});

test("a smoke test before the cutover is not recorded", () => {
  expect(record(parse("smoke"), 0, BEFORE_CUTOVER)).toEqual([]);
});

test("a cutover rollback clears the recorded smoke test pass, but keeps the recorded alerts test pass", () => {
  const before = progress(BEFORE_CUTOVER, ["alerts test", "smoke"]);
  expect(recordChecklistCommandResult(before, parse("cutover roll-back"), 0).passed).toEqual(["alerts test"]);
});

test.each([1, 3])("a drill that passed earlier must be repeated after it has exited with %i", (exitCode) => {
  const drill = "drill failover --confirm production";
  const before = progress([...BEFORE_CUTOVER, "cut-over"], RECORDED_LINES);
  const text = formatNextStep(env, recordChecklistCommandResult(before, parse(drill), exitCode));
  expect(text?.match(/drill \S+ --confirm production/g)).toEqual([drill]);
});

test("a failed run with other options than the checklist's keeps the recorded pass", () => {
  const before = progress([...BEFORE_CUTOVER, "cut-over"], ["smoke"]);
  expect(recordChecklistCommandResult(before, parse("smoke --side legacy"), 1).passed).toEqual(["smoke"]);
});

test("the steps of a declined safeguard are skipped", () => {
  const declining = { ...env, declined: { recoveryKit: "our reason", offSiteBackup: "our reason" } };
  const next = (...milestones: MigrationMilestone[]) =>
    formatNextStep(declining, progress(milestones, ["alerts test", "data backfill --gold"]));
  expect(next("deployed", "baseline")).toContain("-- data move");
  expect(next("deployed", "baseline", "moved")).toContain("-- cutover run");
});

test("the cutover warns of a missing alerts test or performance baseline, and gives no warning once both are done", () => {
  expect(listCutoverWarnings(env, progress(["deployed"]))).toEqual(
    ["alerts test", "perf --side legacy --record"].map((fix) => expect.stringContaining(fix)),
  );
  expect(listCutoverWarnings(env, progress(["baseline"], ["alerts test"]))).toEqual([]);
});

describe("after a command", () => {
  const root = process.cwd();
  beforeEach(() => process.chdir(mkdtempSync(join(tmpdir(), "gvfx-checklist-"))));
  afterEach(() => {
    const folder = process.cwd();
    process.chdir(root);
    rmSync(folder, { recursive: true });
  });

  const deployed = async () => ({
    ...readLocalMigrationProgress(env),
    milestones: new Set<MigrationMilestone>(["deployed", "kit"]),
  });
  async function run(
    line: string,
    environment = env,
    read: () => Promise<MigrationProgress> = deployed,
  ): Promise<string> {
    const program = new Command();
    program.command("status").option("--json").action(jest.fn());
    program.command("logs").action(jest.fn());
    program.command("alerts").command("test").action(jest.fn());
    let written = "";
    const write = (text: string) => void (written += text);
    if (loadEnvironmentIfMigrating(() => environment))
      program.hook("postAction", (_, command) => printNextStep(command, environment, { read, write }));
    await program.parseAsync(line.split(" "), { from: "user" });
    return written;
  }

  test("when a command on the migration checklist succeeds, that is recorded, and later commands suggest the next step", async () => {
    const numbers = [await run("status"), await run("alerts test"), await run("status")].map(stepNumber);
    expect(numbers).toEqual([6, 7, 7]);
  });

  test("legacy's retirement is suggested after a healthy status, and not after an unhealthy one", async () => {
    const accepted = async () => progress([...BEFORE_CUTOVER, "cut-over"], RECORDED_LINES);
    const healthy = await run("status", env, accepted);
    process.exitCode = 1;
    const unhealthy = await run("status", env, accepted).finally(() => (process.exitCode = undefined));
    expect([stepNumber(healthy), unhealthy]).toEqual([CHECKLIST.length, ""]);
  });

  test("the record of release 1.3.0 is read whole", () => {
    const passed = [...LOCAL_CHECKS, "doctor", "smoke", "perf", "data coverage --gold --wait 20m"];
    mkdirSync(".gvfx/production", { recursive: true });
    writeFileSync(".gvfx/production/migration.json", JSON.stringify({ passed }));
    const read = { ...readLocalMigrationProgress(env), milestones: new Set([...BEFORE_CUTOVER, "cut-over" as const]) };
    expect(recordChecklistCommandResult(read, parse("status"), 0).passed.toSorted()).toEqual(passed.toSorted());
  });

  test.each([
    ["legacy", true],
    ["nomad", false],
  ])("a latency baseline of %s completes its step: %s", (side, isReached) => {
    const shape = { concurrency: 1, iterations: 1 };
    const baseline = { version: 1, environment: "production", side, at: "", shape, workloads: [] };
    mkdirSync(".gvfx/production", { recursive: true });
    writeFileSync(".gvfx/production/perf-baseline.json", JSON.stringify(baseline));
    expect(readLocalMigrationProgress(env).milestones.has("baseline")).toBe(isReached);
  });

  test("the deploy's step is done only once every stack has a state", async () => {
    const consul = jest.spyOn(ConsulCluster.prototype, "readAll");
    consul.mockImplementation(async () => [{ Value: "legacy" }] as never);
    const isDeployed = async () =>
      (
        await readMigrationProgress({ env, consul: () => ({ addresses: ["http://127.0.0.1:0"], token: "" }) } as never)
      ).milestones.has("deployed");
    const [foundation, dataPlane, app, cutover] = listStateFiles(env);
    for (const file of [foundation, dataPlane, cutover]) put(file, stateText(1));
    const withoutApp = await isDeployed();
    put(app, stateText(1));
    const found = [withoutApp, await isDeployed()];
    consul.mockRestore();
    expect(found).toEqual([false, true]);
  });

  test("no next migration step is printed with --json, after an unrelated command, or once the migration is finished", async () => {
    const retired = { ...env, legacy: { ...env.legacy, retired: true } };
    expect([await run("status --json"), await run("logs"), await run("status", retired)]).toEqual(["", "", ""]);
  });

  test("with Consul unreachable, the next migration step is still suggested before the first deploy, and is reported as unknown after it", async () => {
    const read = () =>
      readMigrationProgress({ env, consul: () => ({ addresses: ["http://127.0.0.1:0"], token: "" }) } as never);
    expect(stepNumber(await run("status", env, read))).toBe(2);
    mkdirSync(dirname(env.nomad.caFile), { recursive: true });
    writeFileSync(env.nomad.caFile, "");
    expect(await run("status", env, read)).toMatch(/next step .* is unknown: /);
  });
});
