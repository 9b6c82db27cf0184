/** Decides which nodes doctor probes, and what it collects from each. */
import { buildOwnerSettings } from "../../../../constructs/cluster/apply/owner";
import { buildForeignAgentCheckSettings } from "../../../../constructs/cluster/apply/ownership";
import { nomadPaths } from "../../../../constructs/cluster/paths";
import { CLUSTER_PORTS } from "../../../../contracts/services";
import { hasExistingConsul, type AppNode, type Environment } from "../../../../environments/schema";
import { postgresVolumeFolder } from "../../../systems/platform-postgres";
import { canonicalRegistryName } from "../../../systems/registry";
import type { SshTarget } from "../../../systems/ssh";
import { suggestSandboxStart } from "../../../../environments/sandbox";

/** An existing node that doctor can log in to over SSH. */
export interface ProbedNode extends SshTarget {
  readonly role: "app" | "witness";
  /** Tailnet address that the node must have. */
  readonly address: string;
  /** The node's full Tailscale DNS name. Optional for the witness (the third Nomad server). */
  readonly tailnetName?: string;
  readonly holdsData: boolean;
}

export interface TcpEndpoint {
  readonly host: string;
  readonly port: number;
}

/** The inputs of the probe script for one node. */
export interface ProbePlan {
  /** Paths whose filesystems are measured; they may not exist yet. */
  readonly diskPaths: readonly string[];
  /** Folders in which synchronous write latency is measured. */
  readonly syncPaths: readonly string[];
  /** Files whose mode and owner are collected. */
  readonly files: readonly string[];
  /** PEM files whose certificates the probe script prints. Certificates are not secret. */
  readonly certificates: readonly string[];
  readonly gossipKeyFile?: string;
  readonly registryHost: string;
  readonly registryFile?: string;
  readonly credentialHelper?: string;
  /** Shell variables for the scripts that read the node's owner, and detect a foreign Nomad or Consul. */
  readonly ownership: Readonly<Record<string, string>>;
  readonly tools: readonly string[];
  readonly docker: boolean;
  readonly endpoints: readonly TcpEndpoint[];
  /** DNS resolvers to test with a query for `resolvedName`. */
  readonly recursors: readonly TcpEndpoint[];
  /**
   * The external services that report the node's public IP address, and the interface to reach them through. Omitted if
   * the environment has no IP allowlist.
   */
  readonly publicAddress?: { readonly addressServices: readonly string[]; readonly by?: string };
  /** The host name to resolve when testing each upstream DNS server (recursor). */
  readonly resolvedName: string;
}

/**
 * Programs that a node needs for the script that installs Nomad and Consul (constructs/cluster/apply). If one is
 * missing, the first deploy fails halfway.
 */
const ROLLOUT_TOOLS = ["curl", "unzip", "sha256sum", "cmp", "systemctl"] as const;

/** Returns the app nodes, plus the witness (the third Nomad server) if its machine exists before the first deploy. */
export function listNodesToProbe(env: Environment): ProbedNode[] {
  const { witness } = env;
  return [
    ...env.nodes.map((node): ProbedNode => ({
      name: node.name,
      role: "app",
      address: node.tailnetAddress,
      tailnetName: node.tailnetName,
      holdsData: node.name === env.dataPlane.node,
      user: node.ssh.user,
      host: node.ssh.host ?? node.tailnetAddress,
      port: node.ssh.port,
      hostKey: requirePinnedHostKey(node),
    })),
    ...(witness.tailnetAddress && witness.ssh.hostKey
      ? [
          {
            name: witness.name,
            role: "witness" as const,
            address: witness.tailnetAddress,
            ...(witness.tailnetName ? { tailnetName: witness.tailnetName } : {}),
            holdsData: false,
            user: witness.ssh.user,
            host: witness.ssh.host ?? witness.tailnetAddress,
            port: witness.ssh.port,
            hostKey: witness.ssh.hostKey,
          },
        ]
      : []),
  ];
}

function requirePinnedHostKey({ name, ssh }: AppNode): string {
  if (!ssh.hostKey)
    throw new Error(
      `${name} has no host key, so its identity cannot be verified. Fix: set ssh.hostKey in the environment file${suggestSandboxStart()}`,
    );
  return ssh.hostKey;
}

/** Returns an app node's folder for host volumes: the databases on the data node, or the backups on the backup node. */
export function volumesRoot(env: Environment, node: ProbedNode): string | undefined {
  return node.role === "app" ? env.nodes.find(({ name }) => name === node.name)?.volumesRoot : undefined;
}

/**
 * Returns the path of Postgres's PG_VERSION file on the data node. The file exists once the data directory is
 * initialized.
 */
export function postgresVersionFile(env: Environment): string {
  return `${postgresVolumeFolder(env)}/pgdata/PG_VERSION`;
}

/** Returns whether Consul uses TLS, in which case the nodes need its CA certificate. */
export function consulUsesTls(env: Environment): boolean {
  return env.consul.address.startsWith("https:");
}

/**
 * Returns whether a node must have Consul's gossip key and CA files. It must if the platform installs a Consul agent on
 * it, or if the files are copied from it to the new VM of the witness (the third Nomad server).
 */
export function needsConsulGossipKeyAndCa(env: Environment, node: ProbedNode): boolean {
  const onlySource = env.vultr.enabled && env.nodes.every(({ name }) => hasExistingConsul(env, name));
  return !hasExistingConsul(env, node.name) || (onlySource && node.name === env.nodes[0].name);
}

export function parseEndpoint(url: string): TcpEndpoint {
  const { hostname, port, protocol } = new URL(url);
  return { host: hostname, port: Number(port || (protocol === "https:" ? 443 : 80)) };
}

/** Returns the host and port of the image registry. */
function registryEndpoint(env: Environment): TcpEndpoint {
  return parseEndpoint(`https://${env.images.registry.host}`);
}

/** Returns the TCP endpoints that a node must reach. Consul's gossip uses both TCP and UDP, and is tested over TCP. */
export function requiredEndpoints(
  env: Environment,
  node: ProbedNode,
): { readonly endpoint: TcpEndpoint; readonly purpose: string }[] {
  const consul = env.consul.servers
    .filter((host) => host !== node.address)
    .flatMap((host) => [
      { endpoint: { host, port: CLUSTER_PORTS.consulRpc }, purpose: "Consul server, RPC" },
      { endpoint: { host, port: CLUSTER_PORTS.consulSerfLan }, purpose: "Consul server, gossip" },
    ]);
  if (node.role === "witness") return consul;
  return [
    ...consul,
    ...(env.vault ? [{ endpoint: parseEndpoint(env.vault.address), purpose: "Vault" }] : []),
    { endpoint: registryEndpoint(env), purpose: "the registry" },
  ];
}

/** A nonexistent host name for testing that a DNS resolver responds, used if the environment has no host names. */
export const NONEXISTENT_DNS_NAME = "gvfx.invalid";

/**
 * Returns a host name for testing the upstream DNS servers: one that nodes must resolve anyway, for downloads or image
 * pulls.
 */
function resolvedName({ versions, images }: Environment): string {
  const hosts = [
    parseEndpoint(versions.nomad.url).host,
    parseEndpoint(versions.consul.url).host,
    images.registry.host.replace(/:\d+$/, ""),
  ];
  return hosts.find((host) => host.includes(".") && !/^[\d.]+$/.test(host)) ?? NONEXISTENT_DNS_NAME;
}

/** Public host key files, in the order in which Terraform's SSH client (golang.org/x/crypto/ssh) prefers them. */
export const HOST_KEY_FILES = ["ecdsa", "rsa", "ed25519"].map((type) => `/etc/ssh/ssh_host_${type}_key.pub`);

export function buildProbePlan(env: Environment, node: ProbedNode): ProbePlan {
  const isApp = node.role === "app";
  const volumes = volumesRoot(env, node);
  const { registry } = env.images;
  const installsConsul = !hasExistingConsul(env, node.name);
  const consulFiles = needsConsulGossipKeyAndCa(env, node);
  const caFiles = [
    ...(consulFiles && consulUsesTls(env) ? [env.consul.caFile] : []),
    ...(isApp && env.vault?.caFile ? [env.vault.caFile] : []),
  ];
  const registryFile = isApp && registry.credentials.delivery === "node-file" ? registry.credentials.path : undefined;
  return {
    diskPaths: [env.nomad.dataDir, ...(installsConsul ? [env.consul.dataDir] : []), ...(volumes ? [volumes] : [])],
    // Skip the write latency test on the backup disk, because backups are written in the background.
    syncPaths: [env.nomad.dataDir, ...(volumes && node.holdsData ? [volumes] : [])],
    files: [
      ...(consulFiles ? [env.consul.gossipKeyFile] : []),
      ...caFiles,
      nomadPaths(env).certificate,
      ...HOST_KEY_FILES,
      ...(registryFile ? [registryFile] : []),
      ...(volumes ? [volumes] : []),
      ...(node.holdsData ? [postgresVersionFile(env)] : []),
    ],
    certificates: [...caFiles, nomadPaths(env).certificate],
    ...(consulFiles ? { gossipKeyFile: env.consul.gossipKeyFile } : {}),
    registryHost: canonicalRegistryName(registry.host),
    ...(registryFile ? { registryFile } : {}),
    ...(isApp && registry.credentials.delivery === "credential-helper"
      ? { credentialHelper: registry.credentials.helper }
      : {}),
    ownership: { ...buildOwnerSettings(env), ...buildForeignAgentCheckSettings(env, "", node.name) },
    tools: ROLLOUT_TOOLS,
    docker: isApp,
    endpoints: requiredEndpoints(env, node).map(({ endpoint }) => endpoint),
    recursors: env.consul.recursors.map((host) => ({ host, port: CLUSTER_PORTS.dns })),
    // If egress uses a Tailscale exit node, query the public address through the tailscale0 interface.
    ...(isApp && env.egress
      ? {
          publicAddress: {
            addressServices: env.egress.addressServices,
            ...(env.egress.exitNodes ? { by: "tailscale0" } : {}),
          },
        }
      : {}),
    resolvedName: resolvedName(env),
  };
}
