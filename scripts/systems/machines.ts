/** SSH targets for an environment's machines. */
import type { Environment } from "../../environments/schema";
import type { SshTarget } from "./ssh";

/** Name of the legacy host among machines. */
export const LEGACY = "legacy";

/**
 * @param name of an app node, or LEGACY
 * @param identityFile of the key that opens it. @default what the operator's ssh finds
 * @throws Error when there is no such machine, or its host key is unknown
 */
export function findMachine({ name: of, nodes, legacy }: Environment, name: string, identityFile?: string): SshTarget {
  const machine = name === LEGACY ? legacy.host : nodes.find((node) => node.name === name);
  if (!machine)
    throw new Error(`"${name}" is not an app node of "${of}"; there are: ${nodes.map((node) => node.name).join(", ")}`);
  const { user, host = machine.tailnetAddress, port, hostKey } = machine.ssh;
  if (!hostKey)
    throw new Error(
      `${name} has no host key, so its identity cannot be verified: the lab that creates it is not up; start it with: npm run lab`,
    );
  return { name, user, host, port, hostKey, ...(identityFile === undefined ? {} : { identityFile }) };
}
