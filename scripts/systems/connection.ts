/** The way into an environment: the interface of both kinds in doors.ts. */
import type { Party } from "../../constructs/tailnet/parties";
import type { Environment } from "../../environments/schema";

import { MissingCredential, type Credentials } from "./credentials";
import type { Variables } from "../command/io";
import type { TransportOptions } from "./http";
import type { NomadEndpoint } from "./nomad/api";
import type { SshTarget } from "./ssh";
import type { VaultClient } from "./vault";

/** Holder of the Nomad token that a command needs, with no more rights than necessary. */
export type NomadRole = "reader" | "operator" | "cutover-operator" | "management";

/** Outputs of the stacks that have the tokens. */
export const NOMAD_TOKENS: Readonly<Record<NomadRole, { readonly stack: string; readonly output: string }>> = {
  reader: { stack: "foundation", output: "reader-token" },
  operator: { stack: "foundation", output: "operator-token" },
  management: { stack: "foundation", output: "management-token" },
  "cutover-operator": { stack: "cutover", output: "operator-nomad-token" },
};

export interface ConsulEndpoint {
  /** Of several servers, or one; the first is the one that people know. */
  readonly addresses: readonly string[];
  /** The cutover operator's. */
  readonly token: string;
  readonly transport: TransportOptions;
  /** Where the authority of its certificate is taken from, for sentences; a lab has its own. */
  readonly caVariable?: string;
}

export interface ServiceAddress {
  /** Of the machine. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** As the environment writes it. @default by address and port */
  readonly url?: string;
}

/** A machine on the tailnet from which connections to others can be tested. */
export interface ProbeHost extends Party {
  /** Runs a shell script there; its lines. */
  readonly run: (script: string, signal: AbortSignal) => Promise<readonly string[]>;
}

export interface Connection {
  /** With the host keys that are known only once a lab is up. */
  readonly env: Environment;
  /** Of the shell: a secret that is given there under its own name comes first. */
  readonly variables: Variables;
  /** The credentials that are set, with the rights of a deploy. @throws Error when a variable names a file that cannot be read */
  credentials(): Credentials;
  /** File of the key that opens the machines. @default what the operator's ssh finds */
  identityFile(): string | undefined;
  /** @throws MissingCredential */
  nomad(holder: NomadRole): NomadEndpoint;
  /** @throws MissingCredential, except for "anybody" */
  consul(): ConsulEndpoint;
  consul(who: "anybody"): Omit<ConsulEndpoint, "token"> & Partial<Pick<ConsulEndpoint, "token">>;
  /** @param may what the token must be good for, in a few words @throws MissingCredential */
  vault(may: string, transport?: TransportOptions): VaultClient;
  /** @param name of an app node, or "legacy" @throws Error when there is none, or nobody knows its host key */
  machine(name: string): SshTarget;
  /**
   * URLs of places that are equivalent for the caller; in a lab, those that it publishes.
   * @param what name of the service there, for the error message
   * @throws Error when none can be reached
   */
  urls(what: string, places: readonly ServiceAddress[]): string[];
  /** Where this machine reaches what others reach at an address, `host:port`. @throws Error when it does not */
  reach(address: string): string;
  /** Machines from which access can be tested, the operator's own among them. @throws Error when the environment has no tailnet */
  probeHosts(): readonly ProbeHost[];
  /** What a worker's lease program answers at /state. */
  workerState(worker: RegisteredWorker): Promise<unknown>;
}

/** What a credential opens; undefined where it is missing. */
export function ifCredentialed<T>(open: () => T): T | undefined {
  try {
    return open();
  } catch (error) {
    if (error instanceof MissingCredential) return undefined;
    throw error;
  }
}

/** The commands that help, as they are typed for an environment. */
export interface CommandHints {
  readonly deploy: string;
  readonly deployStack: (stack: string) => string;
  /** What a deploy of a stack would change. */
  readonly diffStack: (stack: string) => string;
  readonly status: string;
  readonly lease: string;
  /** Why a job is not well. */
  readonly job: (id: string) => string;
  /** What a job's copies write. */
  readonly log: (job: string) => string;
  /** What an allocation wrote before it ended. */
  readonly allocation: (job: string, id: string) => string;
  /** Has the scheduler look at a job again. */
  readonly evaluation: (job: string) => string;
  /** Stops an allocation, which is placed anew. */
  readonly moved: (allocation: string) => string;
  /** What a machine says, or one of its units. */
  readonly machine: (name: string, unit?: "nomad") => string;
  /** What Consul's servers say. @param name one that is not well */
  readonly consul: (name?: string) => string;
  readonly vault: string;
  readonly sealed: string;
  /** What Nomad's configuration on a node is. */
  readonly configuration: (node: string) => string;
  /** Runs a shell's words on the legacy host. @param words without single quotes */
  readonly onLegacy: (words: string) => string;
  /** How Vault is called there. */
  readonly vaultName: string;
}

/** What `gvfx open` is asked for. */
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
