/** Reads the lab's addresses from the environment's configuration, and its credentials from the Terraform states. */
import { execFileSync } from "node:child_process";
import { containerName } from "../constructs/names";
import type { Environment } from "../../environments/schema";
import { readStackOutputs, type TerraformStateOutputs } from "../../scripts/systems/terraform/state-outputs";

/** Address, token and CA certificate of the lab's Consul, Vault or Nomad API. */
export interface LabApiEndpoint {
  readonly address: string;
  readonly token: string;
  readonly caPem: string;
}

export interface LabEndpointsAndCredentials {
  readonly consul: LabApiEndpoint;
  /** Vault's endpoint; undefined in a lab without Vault. */
  readonly vault: LabApiEndpoint | undefined;
  /** Nomad's endpoint with the management token; undefined until the foundation stack is deployed. */
  readonly nomad: LabApiEndpoint | undefined;
  /** OpenSSH private key that logs in to every machine of the lab. */
  readonly sshPrivateKey: string;
  /** Public host keys by machine. */
  readonly hostKeys: Readonly<Record<string, string>>;
}

function requireStringOutput(outputs: TerraformStateOutputs, name: string): string {
  const value = outputs[name]?.value;
  if (typeof value !== "string")
    throw new Error(
      `the lab's Terraform state has no output "${name}", because another version of the stack wrote it; redeploy with: npm run lab`,
    );
  return value;
}

/**
 * Reads the lab's endpoints, tokens and SSH keys from its Terraform states.
 * @throws Error when LabStack is not deployed
 */
export function readLabEndpointsAndCredentials(env: Environment): LabEndpointsAndCredentials {
  const lab = readStackOutputs(env, "lab");
  if (!lab) throw new Error("the lab is not running; start it with: npm run lab");
  const caPem = requireStringOutput(lab, "ca");
  const foundation = readStackOutputs(env, "foundation");
  return {
    consul: { address: env.consul.address, token: requireStringOutput(lab, "consul-token"), caPem },
    vault: env.vault && {
      address: env.vault.operatorAddress ?? env.vault.address,
      token: requireStringOutput(lab, "vault-token"),
      caPem,
    },
    nomad: foundation && {
      address: env.nomad.address,
      token: requireStringOutput(foundation, "management-token"),
      caPem: requireStringOutput(foundation, "nomad-ca"),
    },
    sshPrivateKey: requireStringOutput(lab, "ssh-private-key"),
    hostKeys: Object.fromEntries(
      Object.keys(lab)
        .filter((name) => name.startsWith("host-key-"))
        .map((name) => [name.slice("host-key-".length), requireStringOutput(lab, name)]),
    ),
  };
}

/** Returns `token` if it is the lab's Nomad operator token; otherwise undefined, as it may be another cluster's. */
export function keepIfLabOperatorToken(env: Environment, token: string | undefined): string | undefined {
  return token === readStackOutputs(env, "foundation")?.["operator-token"]?.value ? token : undefined;
}

/** Reads the administrator's API key from the lab's headscale server. */
export function readHeadscaleApiKey(): string {
  return execFileSync("docker", ["exec", containerName("control"), "cat", "/keys/api"], { encoding: "utf8" }).trim();
}

/** Adds a running lab's SSH host keys to the environment. Returns any other environment unchanged. */
export function addLabSshHostKeys(env: Environment): Environment {
  if (!env.lab || !readStackOutputs(env, "lab")) return env;
  const { hostKeys } = readLabEndpointsAndCredentials(env);
  const known = <T extends { readonly hostKey?: string }>(machine: string, ssh: T): T => ({
    ...ssh,
    hostKey: ssh.hostKey ?? hostKeys[machine],
  });
  return {
    ...env,
    nodes: env.nodes.map((node) => ({ ...node, ssh: known(node.name, node.ssh) })),
    witness: { ...env.witness, ssh: known(env.witness.name, env.witness.ssh) },
    legacy: { ...env.legacy, host: { ...env.legacy.host, ssh: known("legacy", env.legacy.host.ssh) } },
  };
}
