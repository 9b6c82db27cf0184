/** Access to an environment's systems. connect.ts selects the operator's or the lab's implementation. */
import type { Party } from "../../constructs/tailnet/parties";
import type { Environment } from "../../environments/schema";

import { MissingCredential, type Credentials } from "./credentials";
import type { Variables } from "../command/io";
import type { TransportOptions } from "./http";
import type { NomadEndpoint } from "./nomad/api";
import type { SecretStore } from "./secret-store";
import type { SshTarget } from "./ssh";
import type { VaultClient } from "./vault";

/** The least privileged Nomad token that a command needs. */
export type NomadRole = "reader" | "operator" | "cutover-operator" | "management";

/** Outputs of the stacks that have the tokens. */
export const NOMAD_TOKENS: Readonly<Record<NomadRole, { readonly stack: string; readonly output: string }>> = {
  reader: { stack: "foundation", output: "reader-token" },
  operator: { stack: "foundation", output: "operator-token" },
  management: { stack: "foundation", output: "management-token" },
  "cutover-operator": { stack: "cutover", output: "operator-nomad-token" },
};

export interface ConsulEndpoint {
  /** One or more servers; the first is the one shown in messages. */
  readonly addresses: readonly string[];
  /** The cutover operator's. */
  readonly token: string;
  readonly transport: TransportOptions;
  /** The variable that names the CA file, for messages; unset in a lab. */
  readonly caVariable?: string;
}

export interface ServiceAddress {
  /** The machine's name. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** The URL in the environment file. @default built from address and port */
  readonly url?: string;
}

/** A machine on the tailnet from which connections to others can be tested. */
export interface ProbeHost extends Party {
  /** Runs a shell script on the host and returns its output lines. */
  readonly run: (script: string, signal: AbortSignal) => Promise<readonly string[]>;
}

export interface Connection {
  /** With the host keys that are known only once a lab is up. */
  readonly env: Environment;
  /** The process environment. A secret that is set here overrides the secret store. */
  readonly variables: Variables;
  /** The credentials that are set, with the rights of a deploy. @throws Error when a variable names a file that cannot be read */
  credentials(): Credentials;
  /** The SSH private key file. @default the operator's SSH configuration */
  identityFile(): string | undefined;
  /** @throws MissingCredential */
  nomad(role: NomadRole): NomadEndpoint;
  /** @throws MissingCredential, except for "anybody" */
  consul(): ConsulEndpoint;
  consul(who: "anybody"): Omit<ConsulEndpoint, "token"> & Partial<Pick<ConsulEndpoint, "token">>;
  /**
   * Vault, or without one Nomad Variables, with the operator's token unless NOMAD_TOKEN names another.
   * @param purpose what the token must be good for, in a few words
   * @throws MissingCredential
   */
  secrets(purpose: string): SecretStore;
  /** Vault's own API, for what is not a secret. @throws MissingCredential, or Error when the environment has no Vault */
  vault(purpose: string, transport?: TransportOptions): VaultClient;
  /** @param name of an app node, or "legacy" @throws Error when there is none, or its host key is unknown */
  machine(name: string): SshTarget;
  /**
   * URLs of interchangeable services; in a lab, the published ones.
   * @param what name of the service there, for the error message
   * @throws Error when none can be reached
   */
  urls(what: string, services: readonly ServiceAddress[]): string[];
  /** Translates a cluster address, `host:port`, for this machine. @throws Error when it is not published */
  translateAddress(address: string): string;
  /** Machines from which access can be tested, the operator's own among them. @throws Error when the environment has no tailnet */
  probeHosts(): readonly ProbeHost[];
  /** Reads /state from a worker's lease program. */
  workerState(worker: RegisteredWorker): Promise<unknown>;
}

/** Returns the result of `open`, or undefined when a credential is missing. */
export function ifCredentialed<T>(open: () => T): T | undefined {
  try {
    return open();
  } catch (error) {
    if (error instanceof MissingCredential) return undefined;
    throw error;
  }
}

/** Commands that messages suggest to the operator, for one environment. */
export interface CommandHints {
  readonly deploy: string;
  readonly deployStack: (stack: string) => string;
  /** What a deploy of a stack would change. */
  readonly diffStack: (stack: string) => string;
  readonly status: string;
  readonly lease: string;
  /** Explains why a job is unhealthy. */
  readonly job: (id: string) => string;
  /** Shows a job's logs. */
  readonly log: (job: string) => string;
  /** Shows a stopped allocation's logs. */
  readonly allocation: (job: string, id: string) => string;
  /** Forces a new evaluation of a job. */
  readonly evaluation: (job: string) => string;
  /** Stops an allocation, so that Nomad reschedules it. */
  readonly reschedule: (allocation: string) => string;
  /** Shows the logs of a machine or one of its units. */
  readonly machine: (name: string, unit?: "nomad") => string;
  /** Diagnoses Consul's servers. @param name of an unhealthy server */
  readonly consul: (name?: string) => string;
  readonly vault: string;
  readonly sealed: string;
  /** Lists Nomad's configuration files on a node. */
  readonly configuration: (node: string) => string;
  /** Runs a shell command on the legacy host. @param command without single quotes */
  readonly onLegacy: (command: string) => string;
  /** "Vault" or "OpenBao". */
  readonly vaultName: string;
}

/** Options of `gvfx open`. */
export interface OpenOptions {
  readonly tokens: boolean;
  /** Shell exports instead. */
  readonly env: boolean;
}

/** An allocation of the worker that Consul's catalog has. */
export interface RegisteredWorker {
  readonly allocation: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly passing: boolean;
}
