/** Whether a cutover has left something in between legacy and Nomad, as its ledger says. */
import type { Claim } from "../../procedure/claims";
import type { Connection } from "../../systems/connection";
import { cutoverLedger } from "./cutover-world";
import type { Direction, Entry } from "./entry";
import { cutoverSettings } from "./settings";
import { replayLedger } from "./state";
import type { Step } from "./step";
import { cutoverSteps } from "./steps/all";

/** Both ways are one piece of work: a roll-back takes over what a run has begun. */
export const CUTOVER = "cutover";

/** Also a run that has only looked has an open plan, and is in nobody's way. @param steps of both ways */
export function isHalfDone(
  entries: readonly Entry[],
  steps: readonly Pick<Step<unknown>, "id" | "kind" | "restoresLegacy">[],
): boolean {
  const { plan, finished } = replayLedger(entries);
  if (!plan || finished) return false;
  const changes = steps.filter(({ kind, restoresLegacy }) => kind === "change" && !restoresLegacy).map(({ id }) => id);
  let direction: Direction | undefined;
  let changed = false;
  for (const [index, { body }] of entries.entries()) {
    if (body.kind === "plan") direction = body.plan.direction;
    if (body.kind === "finished" && direction === "roll-back") changed = false;
    if (body.kind !== "began" || !changes.includes(body.step)) continue;
    const next = entries.at(index + 1)?.body;
    changed ||= !(next?.kind === "ended" && next.facts.unchanged === true);
  }
  return changed;
}

/** The claim that a cutover has by its ledger alone: versions before this one wrote no other. */
export async function cutoverClaim(
  connection: Connection,
  say: (line: string) => void = () => undefined,
): Promise<Claim | undefined> {
  let entries;
  try {
    entries = await cutoverLedger(connection).entries();
  } catch (error) {
    say(`cannot check for a cutover in progress: ${(error as Error).message}`);
    return undefined;
  }
  const began = entries.findLast(({ body }) => body.kind === "plan");
  if (began?.body.kind !== "plan" || !isHalfDone(entries, cutoverSteps(cutoverSettings(connection.env)).all))
    return undefined;
  const kind = began.body.plan.direction === "forward" ? "cutover" : "roll-back";
  return { kind, id: CUTOVER, by: began.by, since: began.at, run: began.hash, beat: null };
}
