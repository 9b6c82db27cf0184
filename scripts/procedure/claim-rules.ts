/** The kinds of claims, and which of them may overlap. */

interface ClaimRule {
  readonly label: string;
  /** Commands that resume or revert half-done work. Without `resume` the work ends with its process. */
  readonly resume?: string;
  readonly revert?: string;
  /** Work that may overlap with it: always, or only while that work is suspended. */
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
  // A data plane that is lost in the midst of a cutover must come back first.
  restore: {
    label: "a restore in place",
    resume: "data restore --start",
    revert: "data restore --undo",
    allowsSuspended: ["cutover", "roll-back"],
  },
  cutover: { label: "a cutover", resume: "cutover run", revert: "cutover roll-back" },
  // The two rollbacks to legacy must not wait for a deploy that hangs.
  "roll-back": { label: "a cutover's roll-back", resume: "cutover roll-back", allows: ["deploy", "kit"] },
  "give-nomad": { label: "a handover of the worker to Nomad" },
  // Before a data move can be undone, legacy must own the worker.
  "give-legacy": { label: "a handover of the worker to legacy", allows: ["data-move", "deploy", "kit"] },
  import: { label: "an import into a running Convex" },
  // The two below fix what a gate of a cutover found.
  backfill: { label: "a backfill", allows: ["cutover", "deploy"] },
  restart: { label: "a restart of jobs with new secrets", allowsSuspended: ["data-move", "cutover", "roll-back"] },
  // A deploy may be what fixes a stuck procedure. See `blocksDeploy` for the limit beside a restore.
  deploy: {
    label: "a deploy",
    allows: ["backfill"],
    allowsSuspended: ["data-move", "restore", "cutover", "roll-back"],
  },
  drill: { label: "a drill" },
  // It only reads, but states and secrets must be of one moment.
  kit: {
    label: "the creation of a recovery kit",
    allows: ["backfill"],
    allowsSuspended: ["data-move", "restore", "cutover", "roll-back"],
  },
};
