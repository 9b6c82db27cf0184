/** Lists the lab's machines from the environment's settings. */
import { EXTRA_CLIENT_MACHINE, DOWNLOAD_SERVER_MACHINE } from "../constructs/members";
import { containerAddress, containerName, HEADSCALE_DUMMY_ADDRESS } from "../constructs/names";
import type { Environment } from "../../environments/schema";
import type { Lab } from "../environments/schema";

/** The purpose of a lab machine. A `node` runs Docker and a Nomad client in addition to a Nomad server. */
type MachineRole =
  | "node"
  | "witness"
  | "consul"
  | "vault"
  | "registry"
  | "exchange"
  | "legacy"
  | "device"
  | "operator"
  | "guest"
  | "exit"
  | "control";

export interface LabMachineDefinition {
  readonly name: string;
  readonly container: string;
  readonly address: string;
  readonly role: MachineRole;
  /** The container's published ports. `port` is the port in the container, and `on` the host's port on 127.0.0.1. */
  readonly published: readonly { readonly port: number; readonly on: number }[];
}

/** Returns all lab machines in display order, nodes first. */
export function listLabMachines(env: Environment, lab: Lab): LabMachineDefinition[] {
  const machine = (name: string, role: MachineRole, address: string): LabMachineDefinition => ({
    name,
    container: containerName(name),
    address,
    role,
    published: lab.published.filter((entry) => entry.machine === at(name)).map(({ port, on }) => ({ port, on })),
  });
  // If the legacy app runs on an app node, use that node's published ports for the legacy host: they share one address.
  const at = (name: string): string => (name === "legacy" ? (env.legacy.host.node ?? name) : name);
  return [
    ...env.nodes.map((node) => machine(node.name, "node", node.tailnetAddress)),
    ...(env.witness.tailnetAddress ? [machine(env.witness.name, "witness", env.witness.tailnetAddress)] : []),
    ...(lab.existing
      ? [
          machine(EXTRA_CLIENT_MACHINE, "device", lab.existing.client),
          machine(DOWNLOAD_SERVER_MACHINE, "device", lab.existing.releases),
        ]
      : env.consul.servers.map((address, index) => machine(`consul-${index + 1}`, "consul", address))),
    ...(env.vault?.servers ?? []).map((address) => machine("openbao", "vault", address)),
    machine("registry", "registry", env.images.registry.host.replace(/:\d+$/, "")),
    machine("exchange", "exchange", lab.exchange.tailnetAddress),
    machine("legacy", "legacy", env.legacy.host.tailnetAddress),
    machine("device", "device", lab.device.tailnetAddress),
    ...(lab.tailnet
      ? [
          machine("operator", "operator", lab.tailnet.operator),
          machine("guest", "guest", lab.tailnet.guest),
          ...(env.egress ? [machine("exit", "exit", lab.tailnet.exit)] : []),
          machine("control", "control", containerAddress(lab, HEADSCALE_DUMMY_ADDRESS)),
        ]
      : []),
  ];
}

/** Machines that run a Nomad server. */
export function filterNomadServers(machines: readonly LabMachineDefinition[]): LabMachineDefinition[] {
  return machines.filter(({ role }) => role === "node" || role === "witness");
}

/** Returns the loopback address of a machine's port; undefined if the port is not published. */
export function findPublishedPortAddress(machine: LabMachineDefinition, port: number): string | undefined {
  const entry = machine.published.find((published) => published.port === port);
  return entry && `127.0.0.1:${entry.on}`;
}

/** Returns the HTTP URL of a machine's port. @throws Error if the port is not published */
export function publishedPortUrl(machine: LabMachineDefinition, port: number): string {
  const address = findPublishedPortAddress(machine, port);
  if (!address)
    throw new Error(
      `port ${port} of ${machine.name} is not published, so no request can reach it; add it to lab.published of the environment`,
    );
  return `http://${address}`;
}
