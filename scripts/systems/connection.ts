/** Access to an environment's systems. connect.ts selects the operator's or a sandbox's implementation. */
import type { TailnetMachineIdentity } from "../../constructs/tailnet/parties";
import type { Environment } from "../../environments/schema";

import { MissingCredential, type OperatorCredentials } from "./credentials";
import type { ProcessEnvVariables } from "../command/io";
import type { TransportOptions } from "./http";
import type { NomadEndpoint } from "./nomad/api";
import type { SecretStore } from "./secret-store";
import type { SshTarget } from "./ssh";
import type { VaultClient } from "./vault";

/** The roles of Nomad tokens. A command requests the least privileged role that it needs. */
export type NomadTokenAccessLevel = "reader" | "operator" | "cutover-operator" | "management";

/** The stack and Terraform output that hold each role's Nomad token. */
export const NOMAD_TOKEN_OUTPUTS: Readonly<
  Record<NomadTokenAccessLevel, { readonly stack: string; readonly output: string }>
> = {
  reader: { stack: "foundation", output: "reader-token" },
  operator: { stack: "foundation", output: "operator-token" },
  management: { stack: "foundation", output: "management-token" },
  "cutover-operator": { stack: "cutover", output: "operator-nomad-token" },
};

export interface ConsulEndpoint {
  /** Addresses of one or more servers; the first is shown in messages. */
  readonly addresses: readonly string[];
  /** The Consul ACL token with which an operator runs the cutover. */
  readonly token: string;
  readonly transport: TransportOptions;
  /** The environment variable that holds the CA file's path, for messages; undefined in a sandbox. */
  readonly caVariable?: string;
}

export interface ServiceAddress {
  /** The machine's name. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /** The service's URL, if the environment file specifies one. @default built from address and port */
  readonly url?: string;
}

export type AllocationAddress = Pick<ServiceAddress, "address" | "port">;

/** A machine on the tailnet from which connections to others can be tested. */
export interface NetworkProbeHost extends TailnetMachineIdentity {
  /** Runs a shell script on the host and returns its output lines. */
  readonly run: (script: string, signal: AbortSignal) => Promise<readonly string[]>;
}

/** Turns a machine off without a shutdown, and on again. */
export interface PowerSwitch {
  cut(node: string): Promise<void>;
  restore(node: string): Promise<void>;
}

export interface Connection {
  /** The environment's configuration. For a running sandbox, it includes the machines' SSH host keys. */
  readonly env: Environment;
  /** The process environment. A secret that is set here overrides the secret store. */
  readonly variables: ProcessEnvVariables;
  /**
   * Returns the credentials that the operator deploys with. Any of them may be missing.
   * @throws Error when a variable names a file that cannot be read
   */
  credentials(): OperatorCredentials;
  /** The SSH private key file. @default the operator's SSH configuration */
  identityFile(): string | undefined;
  /** Returns Nomad's addresses with a token for the role. @throws MissingCredential */
  nomad(role: NomadTokenAccessLevel): NomadEndpoint;
  /**
   * Returns Consul's addresses and token. Pass "anybody" if anonymous access is enough.
   * @throws MissingCredential when a token is required but there is none
   */
  consul(): ConsulEndpoint;
  consul(who: "anybody"): Omit<ConsulEndpoint, "token"> & Partial<Pick<ConsulEndpoint, "token">>;
  /**
   * Returns the secret store: Vault if the environment has one, otherwise Nomad Variables with NOMAD_TOKEN or the
   * operator's token.
   * @param purpose what the token must permit, for the error message
   * @throws MissingCredential
   */
  secrets(purpose: string, transport?: TransportOptions): SecretStore;
  /**
   * Returns a Vault client, for operations other than reading and writing secrets.
   * @throws MissingCredential, or Error when the environment has no Vault
   */
  vault(purpose: string, transport?: TransportOptions): VaultClient;
  /**
   * Returns a machine's SSH target.
   * @param name an app node's name, or "legacy"
   * @throws Error when the machine or its host key is unknown
   */
  machine(name: string): SshTarget;
  /**
   * Returns the URLs of a service's interchangeable instances, as this machine reaches them.
   * @param what the service's name, for the error message
   * @throws Error when none can be reached
   */
  urls(what: string, services: readonly ServiceAddress[]): string[];
  /**
   * Translates a cluster address, `host:port`, to one reachable from this machine.
   * @throws Error when this machine has no way to that port
   */
  translateAddress(address: string): string;
  /**
   * Returns the machines from which network access can be tested, including the operator's.
   * @throws Error when the environment has no tailnet
   */
  probeHosts(): readonly NetworkProbeHost[];
  /** Fetches JSON over HTTP directly from a Nomad allocation's port, bypassing the gateway. */
  readAllocation(allocation: AllocationAddress, path: string, signal?: AbortSignal): Promise<unknown>;
  /** Absent for real machines, whose power only the operator can cut. */
  readonly power?: PowerSwitch;
}

/** Returns the endpoint with further transport options, which override its own. */
export function extendTransport<Endpoint extends { readonly transport?: TransportOptions }>(
  endpoint: Endpoint,
  options: TransportOptions | undefined,
): Endpoint {
  return { ...endpoint, transport: { ...endpoint.transport, ...options } };
}

/** Returns a connection whose requests to Nomad, Consul and the secret store have further transport options. */
export function withTransport(connection: Connection, options: TransportOptions): Connection {
  return {
    ...connection,
    nomad: (role) => extendTransport(connection.nomad(role), options),
    consul: ((who: "anybody") => extendTransport(connection.consul(who), options)) as Connection["consul"],
    secrets: (purpose, transport) => connection.secrets(purpose, { ...options, ...transport }),
  };
}

/** Returns the result of `open`, or undefined when a credential is missing. */
export function openClientIfCredentialsSet<T>(open: () => T): T | undefined {
  try {
    return open();
  } catch (error) {
    if (error instanceof MissingCredential) return undefined;
    throw error;
  }
}

/** Command lines that error and status messages suggest to the operator of an environment. */
export interface SuggestedCommandLines {
  readonly deploy: string;
  readonly deployStack: (stack: string) => string;
  /** Returns the command line that shows what deploying a stack would change. */
  readonly diffStack: (stack: string) => string;
  readonly status: string;
  readonly lease: string;
  /** Returns the command line that explains why a job is unhealthy. */
  readonly job: (id: string) => string;
  /** Returns the command line that shows a job's logs. */
  readonly log: (job: string) => string;
  /** Returns the command line that shows a stopped allocation's logs. Nomad needs the task if there are several. */
  readonly allocation: (job: string, id: string, task?: string) => string;
  /** Returns the command line that forces a new Nomad evaluation of a job. */
  readonly evaluation: (job: string) => string;
  /** Returns the command line that stops an allocation, so that Nomad reschedules it. */
  readonly reschedule: (allocation: string) => string;
  /** Returns the command line that shows the logs of a machine or one of its systemd units. */
  readonly machine: (name: string, unit?: "nomad") => string;
  /** Returns the command line that diagnoses Consul's servers. @param name an unhealthy server's name */
  readonly consul: (name?: string) => string;
  readonly vault: string;
  readonly sealed: string;
  /** Returns the command line that lists Nomad's configuration files on a node. */
  readonly configuration: (node: string) => string;
  /** Returns the command line that runs `command` on the legacy host. @param command must not contain single quotes */
  readonly onLegacy: (command: string) => string;
  /** Product name for messages: "Vault" or "OpenBao". */
  readonly vaultName: string;
}

/** Options of `gvfx open`. */
export interface EndpointListingOptions {
  readonly tokens: boolean;
  /** Whether to print shell exports instead of URLs. */
  readonly env: boolean;
}

/** A way to reach an environment. connect.ts documents each function. */
export interface EnvironmentAccess {
  connect(env: Environment, variables: ProcessEnvVariables, readFile: (path: string) => string): Connection;
  createCommandHints(env: Environment): SuggestedCommandLines;
  buildTerraformEnv(env: Environment, stack: string): ProcessEnvVariables;
  formatEndpoints(env: Environment, options: EndpointListingOptions, variables: ProcessEnvVariables): string;
}

/** A worker allocation registered in Consul's catalog. */
export interface RegisteredWorker {
  readonly allocation: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  readonly passing: boolean;
}
