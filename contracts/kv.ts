/** Keys in Consul KV that decide who runs the worker, where users land and whether trading is halted. One folder per namespace. */
import { CUTOVER_KEYS } from "./services";

export interface KvPaths {
  readonly workerOwner: string;
  readonly workerLease: string;
  readonly traffic: string;
  readonly sections: string;
  /** The last trading halt (runtime/guardian/halt-record.mjs). Terraform does not manage it, so no deploy changes it. */
  readonly tradingHalt: string;
  /** Folder of the cutover's evidence, one key a gate. */
  readonly evidence: string;
  /**
   * Who changes who writes, at the moment (docs/decisions/0016-claims.md). The name is that of the release, whose data move
   * alone had a claim: its commands are refused by it still.
   */
  readonly claims: string;
}

export function kvPaths(namespace: string): KvPaths {
  return {
    workerOwner: `${namespace}/${CUTOVER_KEYS.workerOwner}`,
    workerLease: `${namespace}/${CUTOVER_KEYS.workerLease}`,
    traffic: `${namespace}/${CUTOVER_KEYS.traffic}`,
    sections: `${namespace}/${CUTOVER_KEYS.sections}`,
    tradingHalt: `${namespace}/trading-halt`,
    evidence: `${namespace}/evidence`,
    claims: `${namespace}/evidence/data-move.lock`,
  };
}
