/** Lab machines that the platform uses but does not manage: the image registry and the legacy host. */
import type { Construct } from "constructs";
import { CLUSTER_PORTS, serviceName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { LabMachine, type LabNetworkProps } from "./machine";
import type { LabSsh } from "./nodes";

export function registryMachine(scope: Construct, network: LabNetworkProps, { images }: Environment): LabMachine {
  const address = images.registry.host.split(":")[0];
  return new LabMachine(scope, "registry", {
    ...network,
    name: "registry",
    address,
    image: network.lab.images.registry,
    volumes: { "/var/lib/registry": "data" },
  });
}

/**
 * Disables Docker's seccomp and AppArmor profiles to match a plain Linux host. They would prevent the worker's
 * unprivileged wrapper (runtime/worker-lease) from creating a PID namespace.
 */
const UNCONFINED_CONTAINER = { securityOpts: ["seccomp=unconfined", "apparmor=unconfined"] };

/** Creates the lab's simulation of the pre-Nomad (legacy) host, with mock app processes and an SSH server. */
export function legacyMachine(
  scope: Construct,
  network: LabNetworkProps,
  { consul, dataPlane, legacy, nodes }: Environment,
  made: { readonly image: string; readonly login: LabSsh; readonly nodes: Readonly<Record<string, LabMachine>> },
): LabMachine {
  const { exchange, existing, legacySshPort } = network.lab;
  const { node } = legacy.host;
  return new LabMachine(scope, "legacy", {
    ...network,
    name: "legacy",
    address: legacy.host.tailnetAddress,
    image: made.image,
    // The legacy host resolves the platform's Postgres by its Consul name, as it would through split DNS.
    ...(node === undefined ? { dns: nodes.map(({ tailnetAddress }) => tailnetAddress) } : { shares: made.nodes[node] }),
    env: {
      ...(node === undefined
        ? {}
        : {
            LEGACY_HOSTS: `${nodes.find(({ name }) => name === dataPlane.node)!.tailnetAddress} ${serviceName("postgres")}.service.${consul.domain}`,
            LEGACY_SSH_PORT: String(legacySshPort ?? CLUSTER_PORTS.ssh),
            LEGACY_PORT_FRONTEND: String(legacy.ports.frontend),
            LEGACY_PORT_API: String(legacy.ports.api),
            LEGACY_PORT_RL_SERVICE: String(legacy.ports.rlService),
            LEGACY_PORT_CONVEX: new URL(legacy.convexUrl).port,
          }),
      ...(existing ? { LEGACY_SYSTEM: "macos" } : {}),
      LEGACY_ENV_BINGX_BASE_URL: `http://${exchange.tailnetAddress}:${exchange.port}`,
      LEGACY_ENV_BINGX_WS_URL: `ws://${exchange.tailnetAddress}:${exchange.port}/ws`,
    },
    files: made.login.filesOf("legacy", `/home/${legacy.host.ssh.user}`),
    container: UNCONFINED_CONTAINER,
  });
}
