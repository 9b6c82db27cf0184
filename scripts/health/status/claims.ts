/** Reads, evaluates and formats the claims of operator commands for `gvfx status`. */
import { openClaims } from "../../procedure/open-claims";
import { formatClaim, type ClaimStatus } from "../../procedure/claims";
import type { Connection, CommandHints } from "../../systems/connection";
import { seen } from "./look";
import type { Problem, Seen } from "./report";

export interface ClaimsSeen {
  readonly claims: Seen<readonly ClaimStatus[]>;
  /** Why the cutover's ledger was not read. A cutover that wrote no claim is recorded only there. */
  readonly ledgerError?: string;
}

export async function readClaims(connection: Connection): Promise<ClaimsSeen> {
  let ledgerError: string | undefined;
  const asReader = { ...connection, nomad: () => connection.nomad("reader") };
  const claims = await seen(() => openClaims(asReader, (line) => (ledgerError = line)).inspect());
  return { claims, ledgerError };
}

export function claimProblems(claims: ClaimsSeen["claims"], help: CommandHints): Problem[] {
  if ("error" in claims)
    return claims.unasked ? [] : [{ what: `the claims cannot be read: ${claims.error}`, help: help.consul() }];
  return claims.value
    .filter(({ state }) => state === "half-done")
    .map((claim) => ({
      what: `${formatClaim(claim)} is incomplete, and no process is running it`,
      help: `to resume: ${claim.resume}${claim.revert ? `; to revert: ${claim.revert}` : ""}`,
    }));
}

const STATES: Readonly<Record<ClaimStatus["state"], string>> = {
  running: "is running",
  "half-done": "is incomplete",
  stale: "exited without releasing its claim, which blocks nothing",
};

export function claimsText(claims: ClaimsSeen["claims"] | undefined): string[] {
  if (!claims || "error" in claims || claims.value.length === 0) return [];
  const lines = claims.value.map((claim) => {
    const { state, downtime } = claim;
    const planned =
      state === "running" && downtime
        ? `; planned downtime (${downtime.step}) until ${downtime.until.slice(0, 19).replace("T", " ")} UTC`
        : "";
    return `  ${formatClaim(claim)} ${STATES[state]}${planned}`;
  });
  return ["", "Claims", ...lines];
}
