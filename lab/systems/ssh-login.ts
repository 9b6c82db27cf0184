/** Writes the private key and known_hosts file that ssh needs to log in to the lab's machines. */
import { join, resolve } from "node:path";
import { CLUSTER_PORTS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { replaceFile } from "../../scripts/systems/replace-file";
import { readLabEndpointsAndCredentials, type LabEndpointsAndCredentials } from "./credentials";
import { listLabMachines, findPublishedPortAddress } from "./machines";
import { allowInDryRun } from "../../scripts/command/write-guard";
import type { Lab } from "../environments/schema";

export const SSH_FOLDER = ".gvfx/lab/ssh";

/** A lab machine's SSH user and published address. */
interface SshEndpoint {
  readonly machine: string;
  readonly user: string;
  readonly host: string;
  readonly port: string;
}

export function listSshEndpoints(env: Environment, lab: Lab): SshEndpoint[] {
  return listLabMachines(env, lab).flatMap((machine) => {
    const address = findPublishedPortAddress(
      machine,
      (machine.role === "legacy" ? lab.legacySshPort : undefined) ?? CLUSTER_PORTS.ssh,
    );
    if (!address) return [];
    const [host, port] = address.split(":");
    const node = [...env.nodes, env.witness].find(({ name }) => name === machine.name);
    return [{ machine: machine.name, user: node?.ssh.user ?? env.legacy.host.ssh.user, host, port }];
  });
}

/** Returns the contents of a known_hosts file for the endpoints. */
function formatKnownHosts(endpoints: readonly SshEndpoint[], hostKeys: LabEndpointsAndCredentials["hostKeys"]): string {
  return endpoints.map(({ machine, host, port }) => `[${host}]:${port} ${hostKeys[machine]}\n`).join("");
}

/** Writes the lab's SSH private key and known_hosts file, and returns the ssh options that use both files. */
export function writeSshLoginFiles(env: Environment, lab: Lab, access: LabEndpointsAndCredentials): string[] {
  const folder = resolve(SSH_FOLDER);
  const [key, hosts] = [join(folder, "id"), join(folder, "known_hosts")];
  // Replace the files atomically: a concurrent ssh process may be reading them.
  allowInDryRun("cache", () => replaceFile(key, access.sshPrivateKey, { secret: true }));
  allowInDryRun("cache", () => replaceFile(hosts, formatKnownHosts(listSshEndpoints(env, lab), access.hostKeys)));
  return ["-i", key, "-o", "IdentitiesOnly=yes", "-o", `UserKnownHostsFile=${hosts}`];
}

/**
 * Writes the lab's SSH private key from the Terraform state to a file, and returns its path.
 * @throws Error when the lab is not up
 */
export function writeLabIdentityFile(env: Environment, lab: Lab): string {
  writeSshLoginFiles(env, lab, readLabEndpointsAndCredentials(env));
  return join(resolve(SSH_FOLDER), "id");
}
