/** Claims as `status` reads, judges and prints them. */
import { claimsOf } from "../../procedure/claimed";
import { textClaim, type ClaimStatus } from "../../procedure/claims";
import type { Door, Help } from "../../systems/door";
import { seen } from "./look";
import type { Problem, Seen } from "./report";

export interface ClaimsSeen {
  readonly claims: Seen<readonly ClaimStatus[]>;
  /** Why the cutover's ledger was not read. A cutover that wrote no claim is recorded only there. */
  readonly ledgerError?: string;
}

export async function readClaims(door: Door): Promise<ClaimsSeen> {
  let ledgerError: string | undefined;
  const asReader = { ...door, nomad: () => door.nomad("reader") };
  const claims = await seen(() => claimsOf(asReader, (line) => (ledgerError = line)).inspect());
  return { claims, ledgerError };
}

export function claimProblems(claims: ClaimsSeen["claims"], help: Help): Problem[] {
  if ("error" in claims)
    return claims.unasked ? [] : [{ what: `the claims cannot be read: ${claims.error}`, help: help.consul() }];
  return claims.value
    .filter(({ state }) => state === "half-done")
    .map((claim) => ({
      what: `${textClaim(claim)} is half done, and no process is running it`,
      help: `resume: ${claim.resume}${claim.revert ? `; or revert: ${claim.revert}` : ""}`,
    }));
}

const STATES: Readonly<Record<ClaimStatus["state"], string>> = {
  running: "is running",
  "half-done": "is half done",
  stale: "ended without releasing its claim, which blocks nothing",
};

export function claimsText(claims: ClaimsSeen["claims"] | undefined): string[] {
  if (!claims || "error" in claims || claims.value.length === 0) return [];
  const lines = claims.value.map((claim) => {
    const { state, downtime } = claim;
    const planned =
      state === "running" && downtime
        ? `; planned downtime (${downtime.step}) until ${downtime.until.slice(0, 19).replace("T", " ")} UTC`
        : "";
    return `  ${textClaim(claim)} ${STATES[state]}${planned}`;
  });
  return ["", "Claims", ...lines];
}
