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
  /** Markdown, with one paragraph on each line. The CLI prints it too. */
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
      "The command asks for your machines, bucket, dead man's switch and IP allowlist. To go without one of the last three, you must [give a reason](guides/environments.md#decline-a-safeguard).",
    commands: commands("init"),
    expected: "the command writes `gvfx.production.ts`, and lists what you must still set up",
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
    instructions:
      "The command changes nothing. Apply the fix that each failed check prints, and run it again.\n" +
      "Some fixes reconfigure and restart Consul, which [affects its other clients](guides/adopt.md#consul-on-the-same-machines). Fix one machine at a time, so that Consul keeps its quorum.",
    commands: [{ line: "doctor", passes: [0, 3] }],
    expected: "no check fails. Warnings and inconclusive checks may remain until the deploy",
    undo: "revert each fix by hand. For Consul's settings, delete the `zz-gvfx` files that the fixes added, and restart Consul",
    supersededBy: "deployed",
  },
  {
    id: "deploy",
    phase: 2,
    title: "Deploy the four stacks",
    instructions:
      "Read [the cautions](guides/deploy.md#before-the-first-deploy) first: the deploy tags your machines in the tailnet, and restarts an existing Nomad with TLS and tokens.\n" +
      "The command prompts for missing secrets, and asks before it applies each plan. Afterwards, commit the files that it wrote.",
    commands: commands(`deploy --dotenv ${APP}/backend/.env`),
    expected: "a healthy platform beside legacy",
    undo: "no command removes the platform, but legacy does not depend on it yet",
    provenBy: "deployed",
  },
  {
    id: "kit",
    phase: 2,
    title: "Create a recovery kit",
    instructions:
      "The recovery kit is an encrypted copy of the platform's keys, which have no other backup. Store the kit and its passphrase separately, off this machine.",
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
    instructions: "Step 13 compares the platform with this baseline, which you cannot record after the cutover.",
    commands: commands("perf --side legacy --record"),
    expected: "no request fails, and the baseline is saved",
    provenBy: "baseline",
    supersededBy: "cut-over",
  },
  {
    id: "off-site",
    phase: 3,
    title: "Verify the off-site backup",
    commands: commands("data backups --from s3"),
    expected: "a range of times that you can restore to. If there is none yet, repeat the command in ten minutes",
    safeguard: "offSiteBackup",
  },
  {
    id: "move",
    phase: 3,
    title: "Move the data",
    instructions:
      "Some days before the move, [check Convex's official image](guides/data-move.md#check-convexs-image), and do the dry run, which estimates how long trading will stop.\n" +
      "The dry run also lists the app settings that differ between legacy and the platform. [Reconcile them](guides/environments.md#legacys-settings) and deploy, or the cutover refuses to start.\n" +
      "Close your positions before the move, because nothing manages them during it. The market data that is streamed meanwhile is lost.",
    commands: commands(`data move --app-source ${APP} --dry-run`, `data move --app-source ${APP}`),
    expected: "legacy runs on the platform's databases",
    downtime: "stops for as long as the dry run estimates",
    undo:
      "`gvfx data move undo`, until the move restarts legacy. " +
      "After that, [discard the new writes or copy them back](guides/data-move.md#undo-after-the-thaw)",
    provenBy: "moved",
  },
  {
    id: "backfill",
    phase: 3,
    title: "Load the market history",
    commands: commands("data backfill --gold"),
    expected:
      "every pair is `covered`, or `exhausted` if the exchange has no older data. The cutover fills any remaining gaps",
    supersededBy: "cut-over",
    requires: "moved",
  },
  {
    id: "second-kit",
    phase: 4,
    title: "Renew the recovery kit",
    instructions: "The cutover requires a kit that was created after the data move.",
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
      "The [cutover](runbooks/cutover.md) moves the worker and the traffic to Nomad, watches them for 48 hours, and then stops legacy's API and frontend. After an interruption, run the command again.\n" +
      "**The app has a new URL**, normally `http://gvfx-frontend.service.consul:3000`. `gvfx open` prints yours, and the API's. Update your bookmarks and scripts before legacy stops.",
    commands: commands("cutover run"),
    expected: "every step passes",
    downtime: "continues, but ingestion pauses for seconds",
    undo: "`gvfx cutover roll-back`, from any step and without losing data. Legacy then keeps using the platform's databases",
    provenBy: "cut-over",
  },
  {
    id: "checks",
    phase: 6,
    title: "Check the result",
    commands: commands("smoke", "lease status", "sections", "data coverage --gold --wait 20m", "perf"),
    expected: "each command passes",
    requires: "cut-over",
  },
  {
    id: "drills",
    phase: 6,
    title: "Rehearse failures",
    instructions: "The first drill drains each app node in turn, and the second restarts the databases.",
    commands: commands("drill failover --confirm production", "drill data-plane --confirm production"),
    expected: "both drills pass, and revert their changes",
    downtime: "stops for seconds while the databases restart",
    requires: "cut-over",
  },
  {
    id: "retire",
    phase: 7,
    title: "Retire legacy",
    instructions:
      "Retiring legacy removes its access to the platform, so you cannot roll back while it is retired. The change affects several stacks: deploy all of them.\n" +
      "First add `retired: true` to `legacy` in `gvfx.production.ts`.",
    commands: commands("deploy", "kit create ~/gvfx-migrated.age", "status"),
    expected: "`Healthy.`, without a next step",
    downtime: "continues",
    undo: "while the legacy host exists, remove `retired` and the fields that require it (`binance`, `marketDataRetention`), and deploy all stacks. A rollback is then possible again",
    provenBy: "retired",
  },
];

/** Returns the command's name without its arguments, such as "data move". */
export const extractCommandName = ({ line }: ChecklistCommand): string => line.replace(/ [-~].*/, "");
