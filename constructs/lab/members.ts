/** Members of the lab's tailnet, and who owns each machine before foundation is deployed. */
import type { Lab } from "../../environments/schema";
import { tailnetTags, witnessTags, type TailnetEnvironment } from "../tailnet/policy";

/** Machines that stand for the world outside: a registry, the exchange, the receiver of alerts. */
export const OUTSIDE = "tag:outside";

/** An exit node that the tailnet had before the platform. */
export const EXIT = "tag:exit";

/** Machines that only the lab with existing machines has. */
export const CLIENT = "client-1";
export const RELEASES = "releases";

/** A user of the tailnet who is in no group of the platform. */
const GUEST = "guest@lab.internal";

export interface LabMember {
  readonly name: string;
  readonly address: string;
  /** A user, or tags. */
  readonly owner: string;
}

/** Members of the lab's tailnet. People own the nodes and the devices; the others have tags. */
export function labMembers(environment: TailnetEnvironment, lab: Lab): readonly LabMember[] {
  const { consul, vault, legacy, images, nodes, tailnet, witness } = environment;
  const [operator] = tailnet.operators;
  const [user = operator] = tailnet.userGroupMembers;
  const { existing } = lab;
  return [
    ...nodes.map(({ name, tailnetAddress }) => ({ name, address: tailnetAddress, owner: operator })),
    {
      name: witness.name,
      address: witness.tailnetAddress!,
      owner: existing ? operator : witnessTags(environment).join(","),
    },
    ...(existing
      ? [
          { name: CLIENT, address: existing.client, owner: operator },
          { name: RELEASES, address: existing.releases, owner: OUTSIDE },
        ]
      : consul.servers.map((address, index) => ({ name: `consul-${index + 1}`, address, owner: tailnet.consulTag! }))),
    ...(vault ? [{ name: "openbao", address: vault.servers[0], owner: tailnet.vaultTag! }] : []),
    { name: "registry", address: images.registry.host.split(":")[0], owner: OUTSIDE },
    { name: "exchange", address: lab.exchange.tailnetAddress, owner: OUTSIDE },
    {
      name: "legacy",
      address: legacy.host.tailnetAddress,
      owner: existing ? operator : tailnetTags(environment).legacy,
    },
    { name: "device", address: lab.device.tailnetAddress, owner: user },
    { name: "operator", address: lab.tailnet!.operator, owner: operator },
    { name: "exit", address: lab.tailnet!.exit, owner: EXIT },
    { name: "guest", address: lab.tailnet!.guest, owner: GUEST },
  ];
}
