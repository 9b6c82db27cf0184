/**
 * The format of the entries in the cutover's event log (ledger). Each entry contains the hash of the previous one, so a
 * plan can identify the log state that it is based on, and manual edits are detected.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { ProblemError } from "../../contracts/problem";
import { isRecord } from "../../scripts/command/json";

const CUTOVER_DIRECTIONS = ["forward", "roll-back"] as const;
/** "forward" migrates from legacy to Nomad; "roll-back" returns to legacy. */
export type CutoverDirection = (typeof CUTOVER_DIRECTIONS)[number];

const verdictSchema = z.enum(["pass", "fail", "inconclusive"]);
/**
 * Values that a step observed or produced, stored in the ledger for later steps, the rollback and auditing. Must not
 * contain secrets.
 */
const factsSchema = z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()]));
export type CutoverStepLedgerData = z.infer<typeof factsSchema>;

export const cutoverPlanSchema = z.strictObject({
  /** Hex SHA-256 of the plan's other fields. */
  hash: z.string(),
  /** Hash of the ledger's last entry when the plan was created, or "none" if the ledger was empty. */
  parent: z.string(),
  environment: z.string(),
  direction: z.enum(CUTOVER_DIRECTIONS),
  /** Whether the rollback also undoes the data move (`--data`). */
  data: z.boolean(),
  /** When the plan was created, as an ISO 8601 timestamp. */
  madeAt: z.string(),
  /** SHA-256 of the environment's cutover settings, so that changing a threshold changes the plan's hash. */
  settings: z.string(),
  steps: z.array(z.string()).min(1),
});
/** An immutable, ordered list of the steps that a cutover or rollback will execute. */
export type CutoverPlan = z.infer<typeof cutoverPlanSchema>;

const entryBodySchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("plan"), plan: cutoverPlanSchema }),
  z.strictObject({ kind: z.literal("began"), step: z.string() }),
  z.strictObject({
    kind: z.literal("ended"),
    step: z.string(),
    verdict: verdictSchema,
    detail: z.string(),
    /** The suggested fix for the step's failure. Renaming this field would invalidate the stored entries' hashes. */
    mend: z.string().optional(),
    facts: factsSchema,
  }),
  /** Entry recorded when a rollback trigger detected a problem, so the cutover did not start `step`. */
  z.strictObject({ kind: z.literal("triggered"), step: z.string(), detail: z.string() }),
  /** An operator overrode the step's inconclusive verdict with `--accept`. */
  z.strictObject({ kind: z.literal("accepted"), step: z.string(), reason: z.string() }),
  z.strictObject({ kind: z.literal("finished") }),
]);
export type LedgerEntryBody = z.infer<typeof entryBodySchema>;

/** The `parent` hash of the ledger's first entry. */
export const EMPTY_LEDGER_HASH = "none";

export interface LedgerEntry {
  /** Position in the ledger: starts at 1 and has no gaps. */
  readonly number: number;
  /** When the entry was written, as an ISO 8601 timestamp. */
  readonly at: string;
  /** The entry's author, as "user@host". */
  readonly by: string;
  /** Hash of the previous entry. */
  readonly parent: string;
  readonly body: LedgerEntryBody;
  /** Hex SHA-256 of the entry's other fields. */
  readonly hash: string;
}

export interface LedgerHead {
  readonly number: number;
  readonly hash: string;
}
export const EMPTY_LEDGER_HEAD: LedgerHead = { number: 0, hash: EMPTY_LEDGER_HASH };

export function findLedgerHead(entries: readonly LedgerEntry[]): LedgerHead {
  return entries.at(-1) ?? EMPTY_LEDGER_HEAD;
}

/** Builds and hashes the ledger entry that follows `after`. */
export function createNextLedgerEntry(after: LedgerHead, at: string, by: string, body: LedgerEntryBody): LedgerEntry {
  const entry = { number: after.number + 1, at, by, parent: after.hash, body };
  return { ...entry, hash: hashJson(entry) };
}

/**
 * Parses the ledger's entries, oldest first, and verifies their hash chain.
 * @throws Error naming the first entry that is missing, malformed or modified
 */
export function parseAndVerifyLedgerEntries(texts: readonly string[]): LedgerEntry[] {
  const entries: LedgerEntry[] = [];
  for (const [index, text] of texts.entries()) {
    const number = index + 1;
    const entry = parseEntry(text, number);
    const { hash, ...rest } = entry;
    const { hash: before } = findLedgerHead(entries);
    const wrong =
      entry.number !== number
        ? `has the number ${entry.number}`
        : entry.parent !== before
          ? "does not follow the previous entry"
          : hashJson(rest) !== hash
            ? "does not match its hash"
            : undefined;
    if (wrong)
      throw new ProblemError(
        "ledger-changed",
        { entry: number, follows: entry.parent === before },
        `entry ${number} of the cutover's ledger ${wrong}: entries were removed or edited, ` +
          `so the cutover's progress is unknown. Nothing was changed. Fix: check the worker and the traffic (gvfx lease status), ` +
          `and restore the ledger's Nomad variables from a Nomad snapshot`,
      );
    entries.push(entry);
  }
  return entries;
}

const entrySchema = z.strictObject({
  number: z.number(),
  at: z.string(),
  by: z.string(),
  parent: z.string(),
  body: entryBodySchema,
  hash: z.string(),
});

function parseEntry(text: string, number: number): LedgerEntry {
  try {
    return entrySchema.parse(JSON.parse(text));
  } catch {
    throw new ProblemError(
      "unknown-entry",
      { entry: number },
      `entry ${number} of the cutover's ledger has an unknown format. ` +
        `Fix: use the release that wrote it (the latest main), or inspect its Nomad variable`,
    );
  }
}

/** Returns the hex SHA-256 of a value serialized as JSON with sorted keys. */
export function hashJson(value: unknown): string {
  return createHash("sha256")
    .update(
      JSON.stringify(value, (_, part: unknown) =>
        isRecord(part) ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1))) : part,
      ),
    )
    .digest("hex");
}
