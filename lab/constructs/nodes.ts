/**
 * The lab's three Nomad nodes: containers with systemd, an SSH server and, on the app nodes, their own Docker engine.
 */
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
  /** ID of the node image. */
  readonly image: string;
  /**
   * Consul's gossip key and the CA certificate, which the lab places on the nodes to simulate an existing Consul and
   * Vault installation.
   */
  readonly existing: { readonly consulGossipKey: string; readonly caPem: string };
  /** Nomad and Consul agents that already run on the machines. @default none: the machines are blank */
  readonly agents?: ExistingAgents;
}

/**
 * Container settings for running systemd, Docker and a Nomad client without `privileged`, which needs CAP_SYS_RESOURCE
 * on the host. The node's cgroups are nested in the container's, so pausing or stopping the container affects
 * everything that runs on it.
 */
const NODE_CONTAINER_CONFIG: Partial<ContainerConfig> = {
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
  // Ignore changes to a node's container settings until the lab is recreated. Replacing the container would lose
  // everything that was installed on the node.
  lifecycle: { ignoreChanges: "all" },
};

/**
 * systemd arguments that mask Docker, for machines that run no containers, such as the witness (the third Nomad
 * server).
 */
const MASK_DOCKER_ARGS = ["docker.service", "docker.socket", "containerd.service"].map(
  (unit) => `systemd.mask=${unit}`,
);

/** Health check that passes once all of the machine's systemd units have started. */
const BOOTED_CHECK = "systemctl is-system-running";
/**
 * Health check that requires only SSH, for machines that join the tailnet after boot, such as the witness (the third
 * Nomad server).
 */
const SSH_ACTIVE_CHECK = "systemctl is-active ssh";

/** Adds a lab machine with systemd and tailscaled. It runs Docker only if `props.docker` is set. */
export type SystemdMachineFactory = (
  name: string,
  address: string,
  props?: Pick<LabMachineProps, "files" | "published"> & { readonly docker?: boolean },
) => LabMachine;

export class LabNodes extends Construct {
  /** App nodes by name. */
  readonly machines: Record<string, LabMachine> = {};
  readonly witness: LabMachine;
  readonly addMachine: SystemdMachineFactory;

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
    // Machines that simulate an existing cluster store Docker images in containerd, so its directory needs a volume.
    const dockerVolumes = { "/var/lib/docker": "docker", ...(agents && { "/var/lib/containerd": "containerd" }) };
    const node = {
      // On a node with pre-existing Nomad and Consul agents, check only SSH: their units keep restarting until the
      // tailnet has assigned the node's address.
      healthy: agents ? SSH_ACTIVE_CHECK : BOOTED_CHECK,
      joinsItself: true,
      container: { ...NODE_CONTAINER_CONFIG, ...(membership ? { devices: [TUN], volumes: [membership.keys] } : {}) },
    };
    for (const { name, tailnetAddress, volumesRoot } of nodes) {
      this.machines[name] = new LabMachine(this, name, {
        ...network,
        name,
        address: tailnetAddress,
        image,
        files: files(name, tailnetAddress),
        volumes: {
          ...dockerVolumes,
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
      command: MASK_DOCKER_ARGS,
      files: files(witness.name, witness.tailnetAddress!),
      volumes: { [nomad.dataDir]: "nomad", [consul.dataDir]: "consul" },
      ...node,
      healthy: SSH_ACTIVE_CHECK,
    });
    this.addMachine = (name, address, { files: own = [], published, docker } = {}) =>
      new LabMachine(this, name, {
        ...network,
        ...node,
        name,
        address,
        image,
        published,
        command: [...(docker ? [] : MASK_DOCKER_ARGS), "systemd.mask=ssh.service"],
        ...(docker && { volumes: dockerVolumes }),
        files: [...system(name, address, published), ...own],
        healthy: "systemctl is-active tailscaled",
      });
  }
}

/** Generates one SSH key pair for all lab machines, and a host key for each. */
export class LabSsh extends Construct {
  /** OpenSSH private key. Sensitive. */
  readonly privateKey: string;
  /**
   * Public SSH host keys that the machines boot with. On the Nomad nodes, the `HostKey` construct later installs a new
   * key.
   */
  readonly hostKeys: Record<string, string> = {};
  private readonly authorizedKey: string;
  private readonly hostPrivateKeys: Record<string, string> = {};

  constructor(scope: Construct, id: string, machines: readonly string[]) {
    super(scope, id);
    const operator = new PrivateKey(this, "operator", { algorithm: "ED25519" });
    this.privateKey = operator.privateKeyOpenssh;
    this.authorizedKey = operator.publicKeyOpenssh;
    for (const machine of machines) {
      // ECDSA is the host key type that Terraform's SSH client prefers.
      const key = new PrivateKey(this, machine, { algorithm: "ECDSA", ecdsaCurve: "P256" });
      this.hostKeys[machine] = Fn.trimspace(key.publicKeyOpenssh);
      this.hostPrivateKeys[machine] = key.privateKeyOpenssh;
    }
  }

  /** Returns a machine's SSH files: its host key, and an `authorized_keys` with the lab's only key. */
  filesOf(machine: string, home: string): MachineFile[] {
    return [
      { path: "/etc/ssh/ssh_host_ecdsa_key", content: this.hostPrivateKeys[machine], mode: "0600" },
      { path: `${home}/.ssh/authorized_keys`, content: this.authorizedKey, mode: "0600" },
    ];
  }
}
