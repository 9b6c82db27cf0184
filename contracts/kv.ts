/**
 * Keys in Consul KV that control who runs the worker, where traffic is routed and whether trading is halted. Each
 * namespace has its own folder.
 */
import { CUTOVER_KEYS } from "./services";

export interface KvPaths {
  readonly workerOwner: string;
  readonly workerLease: string;
  readonly traffic: string;
  readonly sections: string;
  /**
   * Key of the latest trading halt (runtime/guardian/halt-record.ts). Terraform does not manage it, so deploys never
   * change it.
   */
  readonly tradingHalt: string;
  /** Consul KV folder with the latest verdict of each cutover gate, one key per gate. */
  readonly evidence: string;
  /** Key of the data move's verdict. It is "pass" while the platform's database holds the data. */
  readonly dataMove: string;
  /**
   * Consul key of the claims: records of running procedures, which block conflicting commands
   * (docs/decisions/0016-claims.md). The key's name dates from a release in which only a data move took a claim. It is
   * kept so that current claims also block that release's commands.
   */
  readonly claims: string;
  /**
   * Consul key of the app's release history. It is in the evidence folder, because the cutover operator's token may
   * write there in every version of the platform.
   */
  readonly releases: string;
}

export function kvPaths(namespace: string): KvPaths {
  return {
    workerOwner: `${namespace}/${CUTOVER_KEYS.workerOwner}`,
    workerLease: `${namespace}/${CUTOVER_KEYS.workerLease}`,
    traffic: `${namespace}/${CUTOVER_KEYS.traffic}`,
    sections: `${namespace}/${CUTOVER_KEYS.sections}`,
    tradingHalt: `${namespace}/trading-halt`,
    evidence: `${namespace}/evidence`,
    dataMove: `${namespace}/evidence/data-move`,
    claims: `${namespace}/evidence/data-move.lock`,
    releases: `${namespace}/evidence/releases`,
  };
}
