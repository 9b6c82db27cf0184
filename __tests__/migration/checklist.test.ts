/** docs/migrate.md, and the next step that the CLI names. The acceptance run executes the page in a lab. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Command } from "commander";
import { parseEnvironment } from "../../environments/parse";
import {
  formatNextStep,
  printNextStep,
  recordChecklistCommandResult,
} from "../../scripts/migration/checklist/next-step";
import {
  listCutoverWarnings,
  readLocalMigrationProgress,
  readMigrationProgress,
  type MigrationProgress,
} from "../../scripts/migration/checklist/progress";
import { loadEnvironmentIfMigrating } from "../../scripts/migration/hooks";
import type { MigrationMilestone } from "../../scripts/migration/checklist/steps";
import { CHECKLIST_PAGE, readChecklist } from "../build/docs/support/checklist-page";
import { colocated } from "../environments/support/colocated";
import { withRealMachines } from "../environments/support/real-machines";

const env = parseEnvironment("production", withRealMachines(colocated));
const progress = (milestones: MigrationMilestone[], passed: string[] = []) => ({
  milestones: new Set(milestones),
  passed,
});
const stepNumber = (text = "") => Number(/^Next: step (\d+) /m.exec(text)?.[1]);
const BEFORE_CUTOVER: MigrationMilestone[] = ["deployed", "baseline", "moved", "kit"];
const LOCAL_CHECKS = ["alerts test", "data backfill --gold", "data backups --from s3"];

test("docs/migrate.md has at most 900 words, and each step says what to expect, whether trading stops and how to undo it", () => {
  const page = readFileSync(CHECKLIST_PAGE, "utf8");
  expect(page.trim().split(/\s+/).length).toBeLessThanOrEqual(900);
  expect(page.match(/^## Phase \d/gm)).toHaveLength(8);
  expect(readChecklist()).toHaveLength(page.match(/^### /gm)!.length);
  for (const { text } of readChecklist()) expect(text).toMatch(/\*\*Expected:\*\* .*\*\*Trading\*\* .*\*\*Undo:\*\* /);
});

test.each<[MigrationMilestone[], string[], string]>([
  [[], [], "images build"],
  [["deployed"], [], "alerts test"],
  [["deployed"], ["alerts test"], "perf --side legacy --record"],
  [["deployed", "baseline", "moved"], ["alerts test"], "data backfill --gold"],
  [["deployed", "baseline", "moved"], LOCAL_CHECKS, "kit create"],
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

test.each([
  ["alerts test", {}, 0, ["alerts test"]],
  ["alerts test", {}, 1, []],
  ["data backups", { from: "local" }, 0, []],
  ["data backups", { from: "s3" }, 0, ["data backups --from s3"]],
  // Before the cutover, it says nothing about the result.
  ["smoke", {}, 0, []],
])(
  "the command %s with the options %j and exit status %i records the passed checks %j",
  (name, options, exitCode, passed) => {
    expect(recordChecklistCommandResult(progress(BEFORE_CUTOVER), { name, options, exitCode }).passed).toEqual(passed);
  },
);

test("a cutover rollback clears the recorded smoke test pass, but keeps the recorded alerts test pass", () => {
  const rollback = { name: "cutover roll-back", options: {}, exitCode: 0 };
  expect(recordChecklistCommandResult(progress(BEFORE_CUTOVER, ["alerts test", "smoke"]), rollback).passed).toEqual([
    "alerts test",
  ]);
});

test("the cutover warns of a missing alerts test, performance baseline or recovery kit, and gives no warning once all are done", () => {
  expect(listCutoverWarnings(env, progress(["deployed"]))).toEqual(
    ["alerts test", "perf --side legacy --record", "kit create"].map((fix) => expect.stringContaining(fix)),
  );
  expect(listCutoverWarnings(env, progress(["baseline", "kit"], ["alerts test"]))).toEqual([]);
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
    milestones: new Set<MigrationMilestone>(["deployed"]),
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
    expect(numbers).toEqual([5, 6, 6]);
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
