/** SSH targets for an environment's machines. */
import type { Environment } from "../../environments/schema";
import { omitCredentialVariables } from "./credentials";
import type { ProcessEnvVariables } from "../command/io";
import { promptForTailscaleSshApproval, type SshTarget } from "./ssh";
import { suggestSandboxStart } from "../../environments/sandbox";

/** The machine name of the legacy host. */
export const LEGACY_MACHINE_NAME = "legacy";

/**
 * Returns a machine's SSH target.
 * @param name an app node's name, or LEGACY_MACHINE_NAME
 * @param identityFile the SSH private key file.
 * @default the operator's SSH configuration
 * @throws Error when there is no such machine, or its host key is unknown
 */
export function findMachineSshTarget(
  { name: of, nodes, legacy }: Environment,
  name: string,
  identityFile?: string,
): SshTarget {
  const machine = name === LEGACY_MACHINE_NAME ? legacy.host : nodes.find((node) => node.name === name);
  if (!machine)
    throw new Error(`"${name}" is not an app node of "${of}"; there are: ${nodes.map((node) => node.name).join(", ")}`);
  const { user, host = machine.tailnetAddress, port, hostKey } = machine.ssh;
  if (!hostKey)
    throw new Error(
      `${name} has no host key, so its identity cannot be verified. Fix: set ssh.hostKey in the environment file${suggestSandboxStart()}`,
    );
  return { name, user, host, port, hostKey, ...(identityFile === undefined ? {} : { identityFile }) };
}

/**
 * Prompts the operator to approve SSH logins to the nodes, if Tailscale SSH's check mode requires it. Call it before
 * applying the foundation stack. Skips the witness (the quorum-only server) if it does not exist yet.
 */
export function approveNodeSshLogins(
  { nodes, witness, backend }: Environment,
  variables: ProcessEnvVariables,
  signal?: AbortSignal,
): Promise<void> {
  // With HCP Terraform, this machine needs no SSH approval: a remote agent logs in to the nodes instead.
  if (backend.kind === "hcp") return Promise.resolve();
  const targets = [...nodes, witness].flatMap(({ name, tailnetAddress, ssh }): SshTarget[] => {
    const { user, host = tailnetAddress, port, hostKey } = ssh;
    return host && hostKey ? [{ name, user, host, port, hostKey }] : [];
  });
  return promptForTailscaleSshApproval(targets, { variables: omitCredentialVariables(variables), signal });
}
