/**
 * Reads, evaluates and formats the Consul locks (claims) that gvfx commands hold while they change the cluster, for
 * `gvfx status`.
 */
import { connectToProcedureClaimStore } from "../../procedure/open-claims";
import { formatClaim, type ProcedureClaimStatus } from "../../procedure/claims";
import type { Connection, SuggestedCommandLines } from "../../systems/connection";
import { tryQuery } from "./observation";
import type { StatusProblem, QueryResult } from "./report";
import { quoteValue } from "../../command/plain-text";

export interface ObservedProceduresInProgress {
  readonly claims: QueryResult<readonly ProcedureClaimStatus[]>;
}

export async function readProceduresInProgress(connection: Connection): Promise<ObservedProceduresInProgress> {
  return { claims: await tryQuery(() => connectToProcedureClaimStore(connection).inspect()) };
}

export function findIncompleteProcedureProblems(
  claims: ObservedProceduresInProgress["claims"],
  help: SuggestedCommandLines,
): StatusProblem[] {
  if ("error" in claims)
    return claims.unchecked ? [] : [{ what: `the claims cannot be read: ${claims.error}`, help: help.consul() }];
  return claims.value
    .filter(({ state }) => state === "half-done")
    .map((claim) => ({
      what: `${formatClaim(claim)} is incomplete, and no process is running it`,
      help: `to resume: ${claim.resume}${claim.revert ? `; to revert: ${claim.revert}` : ""}`,
    }));
}

const CLAIM_STATE_TEXTS: Readonly<Record<ProcedureClaimStatus["state"], string>> = {
  running: "is running",
  "half-done": "is incomplete",
  stale: "exited without releasing its claim, which blocks nothing",
};

export function formatProceduresInProgressSection(
  claims: ObservedProceduresInProgress["claims"] | undefined,
): string[] {
  if (!claims || "error" in claims || claims.value.length === 0) return [];
  const lines = claims.value.map((claim) => {
    const { state, downtime } = claim;
    const planned =
      state === "running" && downtime
        ? `; planned downtime (${downtime.step}) until ${downtime.until.slice(0, 19).replace("T", " ")} UTC`
        : "";
    return `  ${quoteValue(formatClaim(claim))} ${CLAIM_STATE_TEXTS[state]}${quoteValue(planned)}`;
  });
  return ["", "Claims", ...lines];
}
