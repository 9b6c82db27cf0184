/** The lease program's settings. */
import type { ProtocolTiming } from "./protocol";

export interface LeaseSettings {
  /** This program may run the worker only while the Consul key `keys.owner` has this value. */
  owner: "nomad" | "legacy";
  /**
   * Paths of two Consul KV keys: `owner` says whether Nomad or the legacy host may run the worker, and `lease` is the
   * lock.
   */
  keys: { owner: string; lease: string };
  /** The Consul node on which the session is created. */
  node: string;
  /** URLs of the local Consul agents, which are tried first. */
  agents: string[];
  /** URLs of the Consul servers, which are tried if no agent responds. */
  servers: string[];
  /** PEM file with the CA certificate for https endpoints. Defaults to the system's CAs. */
  caFile?: string;
  /** File with the Consul token. It is reread for each request. */
  tokenFile: string;
  /** Listen address for /healthz, /state and /metrics. Defaults to 0.0.0.0. */
  address?: string;
  /** Port for /healthz, /state and /metrics. 0 selects a free port, which is logged. */
  port: number;
  /** URL of the worker's own metrics, which are appended to /metrics. */
  childMetricsUrl?: string;
  /** How the worker's processes are found and killed. */
  containment: "container" | "host" | "process-group";
  /**
   * Whether a kernel timer kills the worker at its deadline, even if this program is suspended. Requires a worker on
   * Bun.
   */
  fence: "kernel-timer" | "none";
  /**
   * The IP allowlist of the exchange's API key, and URLs of services that return the caller's public address. If
   * omitted, the worker may run behind any address.
   */
  egress?: { addresses: string[]; askedAt: string[] };
  timing: LeaseTimingSettings;
}

export interface LeaseTimingSettings extends ProtocolTiming {
  ttlMs: number;
  lockDelayMs: number;
  /** Time limit for one Consul request across all endpoints. A renewal takes two requests. */
  requestTimeoutMs: number;
}
