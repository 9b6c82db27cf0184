/** The migration's checklist. docs/migrate.md and the CLI's next step both come from it. */

/**
 * A stage of the migration that is detected from the cluster, the environment file or local files, instead of from the
 * commands that ran on this machine.
 */
export type MigrationMilestone = "deployed" | "baseline" | "moved" | "kit" | "cut-over" | "retired";

export interface ChecklistCommand {
  /** The command's arguments after `gvfx`, as one string. */
  readonly line: string;
  /** Returns whether a run with these options counts towards the checklist step. @default every run counts */
  readonly counts?: (options: Readonly<Record<string, unknown>>) => boolean;
  /** The exit codes that count as success. @default [0] */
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
      "Replace S3_URL with an address such as `https://s3.example.com/BUCKET/production`, and REGION with its region. Keep DEAD_MAN_URL: it names a secret.",
    commands: commands(
      "init --set dataPlane.backup.s3.repository=s3:S3_URL --set dataPlane.backup.s3.region=REGION --set alerts.deadManUrl.secret=DEAD_MAN_URL",
    ),
    expected: "it prompts for the machines, writes `gvfx.production.ts`, and notes what you must add",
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
    instructions: "Apply the fix of each failed check, and repeat. Warnings do not block the deploy.",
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
    undo: "no command; legacy does not depend on it yet",
    provenBy: "deployed",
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
    id: "move",
    phase: 3,
    title: "Move the data",
    instructions:
      "Do the dry run days before: it estimates the halt, and checks the commands that stop and start legacy.\n" +
      "Close your positions before the move. Nothing manages them during it, and its streamed market data is lost.",
    commands: commands(`data move --app-source ${APP} --dry-run`, `data move --app-source ${APP}`),
    expected: "legacy runs on the platform's databases",
    downtime: "stops, for over an hour with several GB",
    undo: "`gvfx data move undo`",
    provenBy: "moved",
  },
  {
    id: "backfill",
    phase: 3,
    title: "Load the market history",
    commands: [{ line: "data backfill --gold", passes: [0, 1] }],
    expected: "exit status 0, or 1 for gaps that Nomad's worker fills during the cutover",
    supersededBy: "cut-over",
  },
  {
    id: "off-site",
    phase: 3,
    title: "Verify the off-site backup",
    commands: [{ line: "data backups --from s3", counts: ({ from }) => from === "s3" }],
    expected: "a recoverable range; if there is none yet, repeat in ten minutes",
  },
  {
    id: "kit",
    phase: 4,
    title: "Create a recovery kit",
    instructions:
      "It prompts for a passphrase. Store the two apart, and off this machine: no backup can be read without them.",
    commands: commands("secrets check", "kit create ~/gvfx-before-cutover.age"),
    expected: "no required secret is missing, and the kit is verified",
    provenBy: "kit",
  },
  {
    id: "cutover",
    phase: 5,
    title: "Cut over",
    instructions:
      "It moves the worker and the traffic, watches for 48 hours, and stops legacy. You can interrupt it, and rerun it to resume.",
    commands: commands("cutover run"),
    expected: "every gate passes",
    downtime: "continues, but ingestion pauses for seconds",
    undo: "`gvfx cutover roll-back`, from any step and without losing data",
    provenBy: "cut-over",
  },
  {
    id: "checks",
    phase: 6,
    title: "Check the result",
    commands: [
      ...commands("smoke", "lease status", "sections", "data coverage --gold --wait 20m"),
      { line: "perf", counts: ({ record, side }) => !record && side === "nomad" },
    ],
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
    instructions:
      "Step 11 can be undone until you retire legacy. To retire it, add `retired: true` to `legacy` in `gvfx.production.ts`.",
    commands: commands("deploy", "kit create ~/gvfx-migrated.age", "status"),
    expected: "`Healthy.`, without a next step",
    downtime: "continues",
    undo: "remove that field, and deploy",
    provenBy: "retired",
  },
];

/** Returns the command's name without its arguments, such as "data move". */
export const extractCommandName = ({ line }: ChecklistCommand): string => line.replace(/ [-~].*/, "");
