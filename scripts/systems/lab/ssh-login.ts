/** Files with which the system's ssh logs in to the lab's machines, host keys pinned. */
import { join, resolve } from "node:path";
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { Environment, Lab } from "../../../environments/schema";
import { replaceFile } from "../replace-file";
import { labAccess, type LabAccess } from "./credentials";
import { labMachines, publishedAddress } from "./machines";

export const SSH_FOLDER = ".gvfx/lab/ssh";

/** Where ssh finds a machine. */
export interface SshEndpoint {
  readonly machine: string;
  readonly user: string;
  readonly host: string;
  readonly port: string;
}

export function listSshEndpoints(env: Environment, lab: Lab): SshEndpoint[] {
  return labMachines(env, lab).flatMap((machine) => {
    const address = publishedAddress(
      machine,
      (machine.role === "legacy" ? lab.legacySshPort : undefined) ?? CLUSTER_PORTS.ssh,
    );
    if (!address) return [];
    const [host, port] = address.split(":");
    const node = [...env.nodes, env.witness].find(({ name }) => name === machine.name);
    return [{ machine: machine.name, user: node?.ssh.user ?? env.legacy.host.ssh.user, host, port }];
  });
}

/** Lines of a known_hosts file. */
export function knownHosts(endpoints: readonly SshEndpoint[], hostKeys: LabAccess["hostKeys"]): string {
  return endpoints.map(({ machine, host, port }) => `[${host}]:${port} ${hostKeys[machine]}\n`).join("");
}

/** Writes key and known hosts, and returns ssh's options for them. */
export function writeSshLogin(env: Environment, lab: Lab, access: LabAccess): string[] {
  const folder = resolve(SSH_FOLDER);
  const [key, hosts] = [join(folder, "id"), join(folder, "known_hosts")];
  // An ssh process of this or another command may be reading them.
  replaceFile(key, access.sshPrivateKey, { secret: true });
  replaceFile(hosts, knownHosts(listSshEndpoints(env, lab), access.hostKeys));
  return ["-i", key, "-o", "IdentitiesOnly=yes", "-o", `UserKnownHostsFile=${hosts}`];
}

/** File of the one key that the lab's machines know, which is in its state. @throws Error when the lab is not up */
export function labIdentity(env: Environment, lab: Lab): string {
  writeSshLogin(env, lab, labAccess(env));
  return join(resolve(SSH_FOLDER), "id");
}
