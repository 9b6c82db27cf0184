/** The tailnet's machines, with the identities by which the policy matches them. */
import { appNodeTags, witnessTags } from "./policy";
import { isLegacyHostSeparateMachine, isLegacyHostTagged } from "./tags";
import type { TailnetEnvironment } from "./policy-types";
import { adoptedClients, legacyHost, unique } from "./selectors";

/** A device on the tailnet, as a source or destination of policy rules. */
export interface TailnetMachineIdentity {
  readonly name: string;
  readonly address: string;
  /**
   * The tags, groups and users that match the device. It has the access of all of them, and the access granted to its
   * address.
   */
  readonly known: readonly string[];
  /**
   * Whether the device also has a user or tags that the environment does not list, so that the operator's own tailnet
   * rules apply to it too.
   */
  readonly keepsIdentity?: boolean;
}

/**
 * Returns the environment's machines, without duplicates. The witness (the third Nomad server) is included only if its
 * address is known before the deploy.
 */
export function tailnetMachines(environment: TailnetEnvironment): TailnetMachineIdentity[] {
  const { consul, legacy, nodes, tailnet, vault, witness } = environment;
  const server = (name: string, address: string, tag: string | undefined): TailnetMachineIdentity =>
    tag ? { name, address, known: [tag] } : { name, address, known: [], keepsIdentity: true };
  const legacyTag = isLegacyHostTagged(environment) ? legacyHost(environment)[0] : undefined;
  const roles: TailnetMachineIdentity[] = [
    ...nodes.map((node) => ({ name: node.name, address: node.tailnetAddress, known: appNodeTags(environment, node) })),
    ...(witness.tailnetAddress
      ? [{ name: witness.name, address: witness.tailnetAddress, known: witnessTags(environment) }]
      : []),
    ...consul.servers.map((address, index) => server(`consul-${index + 1}`, address, tailnet.consulTag)),
    ...(vault?.servers ?? []).map((address, index, all) =>
      server(all.length > 1 ? `vault-${index + 1}` : "vault", address, tailnet.vaultTag),
    ),
    ...(isLegacyHostSeparateMachine(environment) && !legacy.retired
      ? [server("legacy", legacy.host.tailnetAddress, legacyTag)]
      : []),
    ...adoptedClients(environment).map((address, index) => server(`client-${index + 1}`, address, undefined)),
  ];
  return unique(roles.map(({ address }) => address)).map((address) => {
    const same = roles.filter((role) => role.address === address);
    return { ...same[0], known: unique(same.flatMap(({ known }) => known)) };
  });
}
