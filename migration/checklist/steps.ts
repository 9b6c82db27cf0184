/** The migration's checklist. docs/migrate.md and the CLI's next step both come from it. */
import type { SafeguardId } from "../../environments/safeguards";

/**
 * A stage of the migration that is detected from the cluster, the environment file or local files, instead of from the
 * commands that ran on this machine.
 */
export type MigrationMilestone = "deployed" | "kit" | "baseline" | "moved" | "current-kit" | "cut-over" | "retired";

export interface ChecklistCommand {
  /** The command's arguments after `gvfx`, as one string. Only a run with these options counts (matching.ts). */
  readonly line: string;
  /** The exit codes that count as success. So does any run that marks its work as complete. @default [0] */
  readonly passes?: readonly number[];
}

export interface ChecklistStep {
  readonly id: string;
  readonly phase: number;
  readonly title: string;
  readonly instructions?: string;
  readonly commands: readonly ChecklistCommand[];
  readonly expected: string;
  /** Describes the downtime that the step causes. @default trading continues */
  readonly downtime?: string;
  /** Describes how to undo the step. @default nothing to undo */
  readonly undo?: string;
  /**
   * The migration stage that marks this step as done once it is reached, whichever commands have run.
   * @default the step is done once each of its commands has succeeded on this machine
   */
  readonly provenBy?: MigrationMilestone;
  /** The migration stage after which this checklist step is no longer needed. */
  readonly supersededBy?: MigrationMilestone;
  /** The migration stage that must be reached before this step's commands can be recorded as passed. */
  readonly requires?: MigrationMilestone;
  /** The safeguard that the step provides. The step is skipped if the environment declines it. */
  readonly safeguard?: SafeguardId;
}

export const MIGRATION_PHASE_TITLES = [
  "Cluster",
  "Images",
  "Jobs",
  "Data plane",
  "Secrets",
  "Cutover",
  "Acceptance",
  "Rollback, or retirement",
];

const APP = "../tv-goldviewfx";
const commands = (...lines: string[]): ChecklistCommand[] => lines.map((line) => ({ line }));

export const CHECKLIST: readonly ChecklistStep[] = [
  {
    id: "init",
    phase: 0,
    title: "Describe your machines",
    instructions:
      "It also asks for the bucket, dead man's switch and allowlist. [Declining](guides/safeguards.md) one needs a reason.",
    commands: commands("init"),
    expected: "it writes `gvfx.production.ts`, and lists what is still open",
    undo: "delete that file",
  },
  {
    id: "images",
    phase: 1,
    title: "Build and push the app's images",
    commands: commands(`images build --source ${APP}`, `images push --source ${APP}`),
    expected: "three digests in `images.lock.json`",
    supersededBy: "deployed",
  },
  {
    id: "doctor",
    phase: 2,
    title: "Check the machines",
    instructions: "Apply each failed check's fix, and repeat. Warnings block nothing yet.",
    commands: [{ line: "doctor", passes: [0, 3] }],
    expected: "no check fails. Some stay inconclusive until the deploy",
    supersededBy: "deployed",
  },
  {
    id: "deploy",
    phase: 2,
    title: "Deploy the four stacks",
    instructions:
      "Read [the cautions](guides/deploy.md#before-the-first-deploy) first: it tags the machines, and an existing Nomad restarts with TLS and tokens.\n" +
      "It prompts for missing secrets, and before each plan. Afterwards, commit the new files.",
    commands: commands(`deploy --dotenv ${APP}/backend/.env`),
    expected: "a healthy platform beside legacy",
    undo: "no command; legacy does not need it yet",
    provenBy: "deployed",
  },
  {
    id: "kit",
    phase: 2,
    title: "Create a recovery kit",
    instructions: "Until you do, the keys have no copy. Store the kit and its passphrase apart, off this machine.",
    commands: commands("kit create ~/gvfx-deployed.age"),
    expected: "a verified kit",
    provenBy: "kit",
    safeguard: "recoveryKit",
  },
  {
    id: "alerts",
    phase: 2,
    title: "Test the alerts",
    commands: commands("alerts test"),
    expected: "your phone shows a critical alert",
  },
  {
    id: "baseline",
    phase: 2,
    title: "Record legacy's latency",
    instructions: "This is impossible after the cutover.",
    commands: commands("perf --side legacy --record"),
    expected: "no request fails, and it names the baseline's file",
    provenBy: "baseline",
    supersededBy: "cut-over",
  },
  {
    id: "off-site",
    phase: 3,
    title: "Verify the off-site backup",
    commands: commands("data backups --from s3"),
    expected: "a recoverable range, or repeat in ten minutes",
    safeguard: "offSiteBackup",
  },
  {
    id: "move",
    phase: 3,
    title: "Move the data",
    instructions:
      "Do the dry run days before: it estimates the halt, and checks legacy's commands and your safeguards.\n" +
      "Close your positions before the move. Nothing manages them during it, and its streamed market data is lost.",
    commands: commands(`data move --app-source ${APP} --dry-run`, `data move --app-source ${APP}`),
    expected: "legacy runs on the platform's databases",
    downtime: "stops for as long as the dry run estimates",
    undo:
      "`gvfx data move undo`, until the move restarts legacy. " +
      "Later, [copy the data back](guides/data-move.md#undo-after-the-thaw): `--give-up-new-writes` discards every write since",
    provenBy: "moved",
  },
  {
    id: "backfill",
    phase: 3,
    title: "Load the market history",
    commands: commands("data backfill --gold"),
    expected: "every pair is `covered` or `exhausted`; the cutover fills remaining gaps",
    supersededBy: "cut-over",
    requires: "moved",
  },
  {
    id: "second-kit",
    phase: 4,
    title: "Renew the recovery kit",
    instructions: "The move has outdated it.",
    commands: commands("secrets check", "kit create ~/gvfx-before-cutover.age"),
    expected: "no missing secret, and a verified kit",
    provenBy: "current-kit",
    supersededBy: "cut-over",
    safeguard: "recoveryKit",
  },
  {
    id: "cutover",
    phase: 5,
    title: "Cut over",
    instructions:
      "It moves the worker and the traffic, watches for 48 hours, and stops legacy. After an interruption, rerun it.\n" +
      "It also [guards legacy's start script](guides/legacy-guard.md), and sets the app's [freshness thresholds](guides/app.md#the-agent) where you have set none.",
    commands: commands("cutover run"),
    expected: "every gate passes",
    downtime: "continues, but ingestion pauses for seconds",
    undo: "`gvfx cutover roll-back`, from any step and without losing data. It removes the guard; the moved data and the thresholds stay",
    provenBy: "cut-over",
  },
  {
    id: "checks",
    phase: 6,
    title: "Check the result",
    commands: commands("smoke", "lease status", "sections", "data coverage --gold --wait 20m", "perf"),
    expected: "each passes",
    requires: "cut-over",
  },
  {
    id: "drills",
    phase: 6,
    title: "Rehearse failures",
    instructions: "These drain each app node, and restart the databases.",
    commands: commands("drill failover --confirm production", "drill data-plane --confirm production"),
    expected: "both pass, and revert their changes",
    downtime: "stops for seconds while the databases restart",
    requires: "cut-over",
  },
  {
    id: "retire",
    phase: 7,
    title: "Retire legacy",
    instructions: "This ends the cutover's rollback. First add `retired: true` to `legacy` in `gvfx.production.ts`.",
    commands: commands("deploy", "kit create ~/gvfx-migrated.age", "status"),
    expected: "`Healthy.`, without a next step",
    downtime: "continues",
    undo: "remove that field (and `binance`), and deploy",
    provenBy: "retired",
  },
];

/** Returns the command's name without its arguments, such as "data move". */
export const extractCommandName = ({ line }: ChecklistCommand): string => line.replace(/ [-~].*/, "");
