/** The three Nomad machines: containers with systemd, an SSH server and, on the app nodes, an engine of their own. */
import { PrivateKey } from "@cdktf/provider-tls/lib/private-key";
import type { ContainerConfig } from "@cdktf/provider-docker/lib/container";
import { Fn } from "cdktf";
import { Construct } from "constructs";
import type { Environment } from "../../environments/schema";
import type { ExistingAgents } from "./existing";
import { isolationScript } from "./isolation";
import {
  LabMachine,
  publishedPorts,
  TUN,
  type LabMachineProps,
  type LabNetworkProps,
  type MachineFile,
} from "./machine";

export interface LabNodesProps extends LabNetworkProps {
  readonly environment: Environment;
  readonly login: LabSsh;
  /** Image id of the node. */
  readonly image: string;
  /** What the operator of the existing Consul and Vault would have placed on the nodes. */
  readonly existing: { readonly consulGossipKey: string; readonly caPem: string };
  /** Agents that the machines run already. @default none: the machines are blank */
  readonly agents?: ExistingAgents;
}

/**
 * A machine with systemd, an engine of its own and a Nomad client, without `privileged`, which needs CAP_SYS_RESOURCE
 * of the host. Its cgroups are below the container's: a pause or an end of the machine is one of all that runs on it.
 */
const NODE: Partial<ContainerConfig> = {
  capabilities: {
    add: [
      "CAP_SYS_ADMIN",
      "CAP_NET_ADMIN",
      "CAP_SYS_PTRACE",
      "CAP_SYS_CHROOT",
      "CAP_MKNOD",
      "CAP_DAC_READ_SEARCH",
      "CAP_SYS_NICE",
      "CAP_IPC_LOCK",
    ],
  },
  securityOpts: ["seccomp=unconfined", "apparmor=unconfined"],
  cgroupnsMode: "private",
  tmpfs: { "/run": "", "/run/lock": "", "/tmp": "exec" },
  // A node made anew has none of what was delivered to it: what changes here waits for the next lab.
  lifecycle: { ignoreChanges: "all" },
};

/** The witness runs no containers, and has no engine. */
const NO_ENGINE = ["docker.service", "docker.socket", "containerd.service"].map((unit) => `systemd.mask=${unit}`);

/** All units of the machine have started. */
const BOOTED = "systemctl is-system-running";
/** The witness is still to join by then. */
const WITNESS_BOOTED = "systemctl is-active ssh";

/** Adds a machine with systemd and tailscaled, and without a container engine. */
export type SystemMachine = (
  name: string,
  address: string,
  props?: Pick<LabMachineProps, "files" | "published">,
) => LabMachine;

export class LabNodes extends Construct {
  /** App nodes by name. */
  readonly machines: Record<string, LabMachine> = {};
  readonly witness: LabMachine;
  readonly addMachine: SystemMachine;

  constructor(
    scope: Construct,
    id: string,
    { environment, login, image, existing, agents, ...network }: LabNodesProps,
  ) {
    super(scope, id);
    const { consul, vault, nomad, nodes, witness } = environment;
    const membership = network.tailnet?.membership;
    const system = (name: string, address: string, published?: LabMachineProps["published"]): MachineFile[] => [
      {
        path: "/etc/lab-routes.sh",
        content: isolationScript(network.lab, address, publishedPorts({ ...network, name, published })),
      },
      ...(membership
        ? [
            ...membership.files,
            {
              path: "/etc/default/tailscaled",
              content: Object.entries(membership.env)
                .map(([variable, value]) => `${variable}=${value}\n`)
                .join(""),
            },
          ]
        : []),
    ];
    const files = (name: string, address: string): MachineFile[] => [
      ...system(name, address),
      ...login.filesOf(name, "/root"),
      ...(agents?.filesOf(name, address) ?? [
        { path: consul.gossipKeyFile, content: existing.consulGossipKey, mode: "0600" },
        { path: consul.caFile, content: existing.caPem },
        ...(vault?.caFile ? [{ path: vault.caFile, content: existing.caPem }] : []),
      ]),
    ];
    const node = {
      // Existing agents restart until the tailnet has assigned their address.
      healthy: agents ? WITNESS_BOOTED : BOOTED,
      joinsItself: true,
      container: { ...NODE, ...(membership ? { devices: [TUN], volumes: [membership.keys] } : {}) },
    };
    for (const { name, tailnetAddress, volumesRoot } of nodes) {
      this.machines[name] = new LabMachine(this, name, {
        ...network,
        name,
        address: tailnetAddress,
        image,
        files: files(name, tailnetAddress),
        volumes: {
          "/var/lib/docker": "docker",
          [nomad.dataDir]: "nomad",
          [consul.dataDir]: "consul",
          [volumesRoot]: "volumes",
        },
        ...node,
      });
    }
    this.witness = new LabMachine(this, witness.name, {
      ...network,
      name: witness.name,
      address: witness.tailnetAddress!,
      image,
      command: NO_ENGINE,
      files: files(witness.name, witness.tailnetAddress!),
      volumes: { [nomad.dataDir]: "nomad", [consul.dataDir]: "consul" },
      ...node,
      healthy: WITNESS_BOOTED,
    });
    this.addMachine = (name, address, { files: own = [], published } = {}) =>
      new LabMachine(this, name, {
        ...network,
        ...node,
        name,
        address,
        image,
        published,
        command: [...NO_ENGINE, "systemd.mask=ssh.service"],
        files: [...system(name, address, published), ...own],
        healthy: "systemctl is-active tailscaled",
      });
  }
}

/** One key pair that logs in to every machine, and a host key for each. */
export class LabSsh extends Construct {
  /** OpenSSH private key. Sensitive. */
  readonly privateKey: string;
  /** Public host keys that the machines boot with. `HostKey` replaces those of the Nomad nodes. */
  readonly hostKeys: Record<string, string> = {};
  private readonly authorizedKey: string;
  private readonly hostPrivateKeys: Record<string, string> = {};

  constructor(scope: Construct, id: string, machines: readonly string[]) {
    super(scope, id);
    const operator = new PrivateKey(this, "operator", { algorithm: "ED25519" });
    this.privateKey = operator.privateKeyOpenssh;
    this.authorizedKey = operator.publicKeyOpenssh;
    for (const machine of machines) {
      // ECDSA: the type that Terraform's SSH compares first.
      const key = new PrivateKey(this, machine, { algorithm: "ECDSA", ecdsaCurve: "P256" });
      this.hostKeys[machine] = Fn.trimspace(key.publicKeyOpenssh);
      this.hostPrivateKeys[machine] = key.privateKeyOpenssh;
    }
  }

  /** The machine's host key, and the one key that its user admits. */
  filesOf(machine: string, home: string): MachineFile[] {
    return [
      { path: "/etc/ssh/ssh_host_ecdsa_key", content: this.hostPrivateKeys[machine], mode: "0600" },
      { path: `${home}/.ssh/authorized_keys`, content: this.authorizedKey, mode: "0600" },
    ];
  }
}
