/** Parses lease phases (standby, active and so on) from the logs of the lease wrapper, which supervises the worker. */
import { z } from "zod";
import type { LeaseStateTransition } from "./result";
import { parseJson } from "../../scripts/command/json";

const entrySchema = z.object({
  at: z.iso.datetime(),
  event: z.string(),
  to: z.string().optional(),
  reason: z.string().nullish(),
});

export interface LeaseWrapperLog {
  readonly node: string;
  readonly allocation: string;
  readonly text: string;
  /** Whether `text` includes the start of the wrapper's log. */
  readonly whole: boolean;
}

/**
 * Parses the phase changes from a lease wrapper's log.
 * @param onClock converts epoch milliseconds to the workers' monotonic clock
 */
export function parseLeaseStateTransitions(
  { node, allocation, text, whole }: LeaseWrapperLog,
  onClock: (wallMs: number) => number,
): LeaseStateTransition[] {
  const entries = text.split("\n").flatMap((line) => {
    // The worker's own output is interleaved with the wrapper's JSON lines.
    const parsed = line.startsWith("{") ? entrySchema.safeParse(parseJson(line)) : undefined;
    return parsed?.success ? [parsed.data] : [];
  });
  const phase = (at: string, name: string, reason: string | null): LeaseStateTransition => ({
    at: onClock(Date.parse(at)),
    node,
    allocation: allocation.slice(0, 8),
    phase: name,
    reason,
  });
  // The lease wrapper does not log its initial standby phase, so date that phase from its first log line.
  const begun = whole && entries.length > 0 ? [phase(entries[0].at, "standby", "starting")] : [];
  return [
    ...begun,
    ...entries.flatMap(({ at, event, to, reason }) =>
      event === "phase" && to !== undefined ? [phase(at, to, reason ?? null)] : [],
    ),
  ];
}
