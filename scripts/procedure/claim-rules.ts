/** The kinds of claims (cluster-wide locks of commands), and which of them may be held at the same time. */

interface ClaimRule {
  readonly label: string;
  /**
   * The command that resumes interrupted work; `revert` is the command that undoes it. If `resume` is unset, the claim
   * (a lock in Consul) ends when its process exits.
   */
  readonly resume?: string;
  readonly revert?: string;
  /**
   * Kinds of claims (locks in Consul) that may be held at the same time as this one. Those in `allowsSuspended` are
   * allowed only while their work is unfinished and no process is running it.
   */
  readonly allows?: readonly ClaimKind[];
  readonly allowsSuspended?: readonly ClaimKind[];
}
export type ClaimKind =
  | "data-move"
  | "restore"
  | "cutover"
  | "roll-back"
  | "give-nomad"
  | "give-legacy"
  | "import"
  | "backfill"
  | "restart"
  | "deploy"
  | "drill"
  | "kit";

export const CLAIM_RULES: Readonly<Record<ClaimKind, ClaimRule>> = {
  "data-move": { label: "a data move", resume: "data move --resume", revert: "data move undo" },
  // A restore may run while a cutover is suspended, because a data plane lost during the cutover must be restored
  // before the cutover can continue.
  restore: {
    label: "a restore in place",
    resume: "data restore --start",
    revert: "data restore --undo",
    allowsSuspended: ["cutover", "roll-back"],
  },
  cutover: { label: "a cutover", resume: "cutover run", revert: "cutover roll-back" },
  // A hanging deploy must not block either kind of rollback to the legacy host: the cutover's ("roll-back") or the
  // worker's alone ("give-legacy").
  "roll-back": { label: "a cutover's roll-back", resume: "cutover roll-back", allows: ["deploy", "kit"] },
  "give-nomad": { label: "a handover of the worker to Nomad" },
  // The worker may be handed over to the legacy host during a data migration, because the migration can be undone only
  // while that host owns the worker.
  "give-legacy": { label: "a handover of the worker to legacy", allows: ["data-move", "deploy", "kit"] },
  import: { label: "an import into a running Convex" },
  // A backfill and a restart may run while a cutover is unfinished, because they may be needed to make one of its
  // checks (gates) pass.
  backfill: { label: "a backfill", allows: ["cutover", "deploy"] },
  restart: { label: "a restart of jobs with new secrets", allowsSuspended: ["data-move", "cutover", "roll-back"] },
  // A deploy may be needed to fix a stuck procedure. `doesRestoreClaimBlockDeploy` restricts deploys during a restore.
  deploy: {
    label: "a deploy",
    allows: ["backfill"],
    allowsSuspended: ["data-move", "restore", "cutover", "roll-back"],
  },
  drill: { label: "a drill" },
  // Creating a recovery kit (a backup of the Terraform states and secrets) changes nothing, but needs a lock so that
  // the states and secrets are consistent with each other.
  kit: {
    label: "the creation of a recovery kit",
    allows: ["backfill"],
    allowsSuspended: ["data-move", "restore", "cutover", "roll-back"],
  },
};
