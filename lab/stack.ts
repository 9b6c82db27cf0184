/**
 * The lab stack: containers that act as the nodes, and as the systems that already exist in production (Consul, Vault,
 * a registry and the legacy host).
 */
import { DataDockerImage } from "@cdktf/provider-docker/lib/data-docker-image";
import { Network } from "@cdktf/provider-docker/lib/network";
import { DockerProvider } from "@cdktf/provider-docker/lib/provider";
import { RandomProvider } from "@cdktf/provider-random/lib/provider";
import { TlsProvider } from "@cdktf/provider-tls/lib/provider";
import { TerraformOutput } from "cdktf";
import type { Construct } from "constructs";
import { ConsulServers } from "./constructs/consul-servers";
import { LabCa } from "./constructs/ca";
import { ExistingAgents } from "./constructs/existing";
import { HostKey } from "./constructs/host-key";
import type { LabLogin } from "./constructs/login";
import { LabMachine } from "./constructs/machine";
import { EXTRA_CLIENT_MACHINE, DOWNLOAD_SERVER_MACHINE } from "./constructs/members";
import { LabNodes, LabSsh } from "./constructs/nodes";
import { OpenBao } from "./constructs/openbao";
import { createExitNodeMachine, LabTailnet, operatorMachine } from "./constructs/tailnet";
import { legacyMachine, registryMachine } from "./constructs/outside";
import { configureBackend } from "../constructs/state/backend";
import { PlatformStack } from "../constructs/state/platform-stack";
import { hasTailnet } from "../constructs/tailnet/policy";
import type { Environment } from "../environments/schema";
import { LAB_PUBLIC_HOSTNAME, type Lab } from "./environments/schema";

export interface LabStackProps {
  readonly environment: Environment;
  readonly lab: Lab;
}

export class LabStack extends PlatformStack {
  /** SSH credentials with which the foundation stack provisions the lab's nodes. */
  readonly login: LabLogin;

  constructor(scope: Construct, id: string, { environment, lab }: LabStackProps) {
    super(scope, id);
    const { nodes, witness } = environment;
    configureBackend(this, environment.backend);
    new DockerProvider(this, "docker");
    new RandomProvider(this, "random");
    new TlsProvider(this, "tls");

    const containers = {
      lab,
      network: new Network(this, "network", {
        name: lab.network.name,
        ipamConfig: [{ subnet: lab.network.subnet }],
        // Ignore the IPAM settings that Docker adds after a restart. The diff would replace the network while machines
        // are attached.
        lifecycle: { ignoreChanges: ["ipam_config"] },
      }).name,
    };
    const builtImageId = (name: "node" | "legacy" | "exchange") =>
      new DataDockerImage(this, `${name}-image`, { name: lab.images[name] }).id;
    const nodeDns = nodes.map((node) => node.tailnetAddress);

    const ca = new LabCa(this, "authority");
    const tailnet = hasTailnet(environment)
      ? new LabTailnet(this, "tailnet", { ...containers, environment, authority: ca })
      : undefined;
    const network = { ...containers, ...(tailnet ? { tailnet } : {}) };
    const agents = lab.existing && new ExistingAgents(this, "existing", environment);
    const consul =
      agents ?? new ConsulServers(this, "consul", { ...network, environment, authority: ca, dns: nodeDns });
    const openbao =
      environment.vault && new OpenBao(this, "vault", { ...network, environment, authority: ca, dns: nodeDns });
    registryMachine(this, network, environment);

    const ssh = new LabSsh(this, "ssh", [...nodes.map((node) => node.name), witness.name, "legacy"]);
    const nodeImage = builtImageId("node");
    const {
      machines,
      witness: witnessMachine,
      addMachine,
    } = new LabNodes(this, "nodes", {
      ...network,
      environment,
      login: ssh,
      image: nodeImage,
      existing: { consulGossipKey: consul.gossipKey, caPem: ca.caPem },
      agents,
    });
    if (hasTailnet(environment)) {
      operatorMachine(this, network, environment, agents && addMachine);
      if (environment.egress) createExitNodeMachine(this, network);
    }
    if (lab.existing) {
      const { client, releases } = lab.existing;
      addMachine(EXTRA_CLIENT_MACHINE, client, { files: agents!.filesOf(EXTRA_CLIENT_MACHINE, client) });
      new LabMachine(this, DOWNLOAD_SERVER_MACHINE, {
        ...network,
        name: DOWNLOAD_SERVER_MACHINE,
        address: releases,
        image: nodeImage,
        entrypoint: ["serve-releases.sh"],
        container: { init: true },
      });
    }

    // The exchange's allowlist includes the legacy host, which places orders from its tailnet address.
    const allowedAddresses = environment.egress
      ? [...environment.egress.addresses, environment.legacy.host.tailnetAddress]
      : [];
    new LabMachine(this, "exchange", {
      ...network,
      name: "exchange",
      address: lab.exchange.tailnetAddress,
      image: builtImageId("exchange"),
      aliases: [LAB_PUBLIC_HOSTNAME],
      env: {
        // Always set the mock exchange's IP allowlist, even if empty (any address allowed): the Docker provider would
        // keep the old value if the variable were omitted.
        KNOWN_ADDRESSES: allowedAddresses.join(" "),
        // Make the mock exchange accept the app's orders, so that they settle in the lab's tests. The real BingX API,
        // as documented, would reject the app's default symbol and closing orders, and returns numeric order IDs that
        // the app would round.
        EXCHANGE_LENIENT: "true",
      },
    });
    legacyMachine(this, network, environment, { image: builtImageId("legacy"), login: ssh, nodes: machines });
    // These machines simulate users' devices. They use the nodes as DNS servers, as real devices do through Tailscale's
    // split DNS.
    const devices = {
      device: lab.device.tailnetAddress,
      ...(lab.tailnet ? { guest: lab.tailnet.guest } : {}),
    };
    for (const [name, address] of Object.entries(devices))
      new LabMachine(this, name, {
        ...network,
        name,
        address,
        image: nodeImage,
        entrypoint: ["sleep", "infinity"],
        dns: nodeDns,
        container: { init: true },
      });

    const servers = Object.entries({ ...machines, [witness.name]: witnessMachine });
    this.login = {
      hostKeys: Object.fromEntries(
        servers.map(([name, { container }]) => [
          name,
          new HostKey(this, `ssh-host-${name}`, { name, containerId: container.id }).publicKey,
        ]),
      ),
      machines: Object.fromEntries(servers.map(([name, { container }]) => [name, container.id])),
      sshPrivateKey: ssh.privateKey,
    };
    this.addOutputs(
      {
        ca: ca.caPem,
        ...Object.fromEntries(
          Object.entries({ ...ssh.hostKeys, ...this.login.hostKeys }).map(([machine, key]) => [
            `host-key-${machine}`,
            key,
          ]),
        ),
      },
      false,
    );
    this.addOutputs(
      {
        "consul-token": consul.managementToken,
        ...(openbao && { "vault-token": openbao.rootToken }),
        "ssh-private-key": ssh.privateKey,
      },
      true,
    );
  }

  private addOutputs(values: Readonly<Record<string, string>>, sensitive: boolean): void {
    for (const [name, value] of Object.entries(values))
      new TerraformOutput(this, name, { value, sensitive }).overrideLogicalId(name);
  }
}
