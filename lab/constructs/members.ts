/** The devices on the lab's tailnet, and each one's initial owner: a Tailscale user or ACL tags. */
import { tailnetTags } from "../../constructs/tailnet/tags";
import { witnessTags } from "../../constructs/tailnet/policy";
import type { TailnetEnvironment } from "../../constructs/tailnet/policy-types";
import type { Lab } from "../environments/schema";

/** Tailscale tag of the machines that simulate external services: the registry, the exchange and the alert receiver. */
export const EXTERNAL_SERVICE_TAG = "tag:outside";

/** Tailscale tag of an exit node that already exists when the platform is first deployed. */
export const EXIT_NODE_TAG = "tag:exit";

/** Name of the additional Nomad client's machine. It exists only in a lab that simulates an existing Nomad cluster. */
export const EXTRA_CLIENT_MACHINE = "client-1";
/** Name of the machine that serves Nomad and Consul downloads, in a lab that simulates an existing Nomad cluster. */
export const DOWNLOAD_SERVER_MACHINE = "releases";

/** A tailnet user who is in none of the platform's groups. */
const GUEST_LOGIN = "guest@lab.internal";

export interface LabTailnetDevice {
  readonly name: string;
  readonly address: string;
  /** The device's owner: a user's login, or comma-separated tags. */
  readonly owner: string;
}

/**
 * Returns the members of the lab's tailnet. Users own the nodes and the personal devices; the other machines are
 * tagged.
 */
export function listLabTailnetDevices(environment: TailnetEnvironment, lab: Lab): readonly LabTailnetDevice[] {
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
          { name: EXTRA_CLIENT_MACHINE, address: existing.client, owner: operator },
          { name: DOWNLOAD_SERVER_MACHINE, address: existing.releases, owner: EXTERNAL_SERVICE_TAG },
        ]
      : consul.servers.map((address, index) => ({ name: `consul-${index + 1}`, address, owner: tailnet.consulTag! }))),
    ...(vault ? [{ name: "openbao", address: vault.servers[0], owner: tailnet.vaultTag! }] : []),
    { name: "registry", address: images.registry.host.split(":")[0], owner: EXTERNAL_SERVICE_TAG },
    { name: "exchange", address: lab.exchange.tailnetAddress, owner: EXTERNAL_SERVICE_TAG },
    {
      name: "legacy",
      address: legacy.host.tailnetAddress,
      owner: existing ? operator : tailnetTags(environment).legacy,
    },
    { name: "device", address: lab.device.tailnetAddress, owner: user },
    { name: "operator", address: lab.tailnet!.operator, owner: operator },
    { name: "exit", address: lab.tailnet!.exit, owner: EXIT_NODE_TAG },
    { name: "guest", address: lab.tailnet!.guest, owner: GUEST_LOGIN },
  ];
}
