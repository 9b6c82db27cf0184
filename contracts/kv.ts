/**
 * Keys in Consul KV that control who runs the worker, where traffic is routed and whether trading is halted. Each
 * namespace has its own folder.
 */
import { CUTOVER_CONSUL_KEYS } from "./services";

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
  /** Consul KV folder with the latest result of each check that gates the cutover, one key per check. */
  readonly evidence: string;
  /** Consul key of the data migration's result. It is "pass" while the platform's database holds the app's data. */
  readonly dataMove: string;
  /**
   * Consul key of the locks (claims) with which a running gvfx command blocks conflicting commands
   * (docs/decisions/0010-cli.md#claims-keep-procedures-apart). It is named after `gvfx data move`, because an earlier release locks the same key
   * for that command, and the two releases must block each other.
   */
  readonly claims: string;
  /**
   * Consul key of the app's release history. It is in the folder of cutover check results (`evidence`), because the
   * cutover operator's token may write there in every version of the platform.
   */
  readonly releases: string;
}

export function kvPaths(namespace: string): KvPaths {
  return {
    workerOwner: `${namespace}/${CUTOVER_CONSUL_KEYS.workerOwner}`,
    workerLease: `${namespace}/${CUTOVER_CONSUL_KEYS.workerLease}`,
    traffic: `${namespace}/${CUTOVER_CONSUL_KEYS.traffic}`,
    sections: `${namespace}/${CUTOVER_CONSUL_KEYS.sections}`,
    tradingHalt: `${namespace}/trading-halt`,
    evidence: `${namespace}/evidence`,
    dataMove: `${namespace}/evidence/data-move`,
    claims: `${namespace}/evidence/data-move.lock`,
    releases: `${namespace}/evidence/releases`,
  };
}
