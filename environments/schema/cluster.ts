/** Nodes and the three control planes: Nomad, Consul, Vault. */
import * as z from "zod";
import { PINNED_VERSIONS } from "../../contracts/versions";
import { nomadAdoptionSchema } from "./adoption";
import {
  consulDatacenter,
  count,
  duration,
  dnsLabel,
  machineName,
  nomadDatacenter,
  nonEmpty,
  portNumber,
  semver,
  sha256,
  size,
  tailnetAddress,
  url,
  withExample,
} from "./fields";

/** Returns the schema of a program that is installed on the nodes at an exact version. */
const programVersionSchema = (name: string, version: string) =>
  z.strictObject({
    /** Exact version to install. Requires its `sha256`. */
    version: semver(version),
    /** The zip archive. The default follows `version`. */
    url: url(`https://releases.hashicorp.com/${name}/${version}/${name}_${version}_linux_amd64.zip`),
    /** SHA-256 of the archive. */
    sha256: sha256(),
  });

export const versionsSchema = z.strictObject({
  nomad: programVersionSchema("nomad", PINNED_VERSIONS.nomad),
  consul: programVersionSchema("consul", PINNED_VERSIONS.consul),
  /** Tailscale version of a witness that Vultr creates. A deploy upgrades an older version. */
  tailscale: semver(PINNED_VERSIONS.tailscale),
});

export const sshSchema = z.strictObject({
  /** SSH user. On a node: root, or a user with passwordless sudo. */
  user: nonEmpty("deploy"),
  /** SSH port. */
  port: portNumber(22),
  /** SSH address. If omitted, the tailnet address. */
  host: nonEmpty("127.0.0.1").optional(),
  /**
   * The machine's public SSH host key of the first type that it has: ECDSA, RSA, Ed25519. Terraform checks only that
   * type. Omit it in a sandbox and for a witness that Vultr creates.
   * @default required
   */
  hostKey: withExample(
    z
      .string()
      .regex(
        /^(ssh-ed25519|ecdsa-sha2-nistp256|ssh-rsa) [A-Za-z0-9+/=]+$/,
        "must be a public host key as in /etc/ssh/ssh_host_ecdsa_key.pub (or ssh_host_ed25519_key.pub if that file is missing), without the comment",
      ),
    "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBDs1vxozWQj1xFoJ/gwe2FX+VYGfEgpj4iCbbO2h/pCYfFY2hiVYyIpWVFMzv9MkvVawV8bGK0UX/5v1Mym8Aiw=",
  ).optional(),
});

export const appNodeSchema = z.strictObject({
  /** Node name in Nomad and Consul. */
  name: machineName("server-1"),
  /** Full tailnet device name. */
  tailnetName: nonEmpty("server-1.example-tailnet.ts.net"),
  /** Tailnet IPv4 address. */
  tailnetAddress: tailnetAddress("100.64.0.11"),
  /** SSH login. */
  ssh: sshSchema,
  reserved: z.strictObject({
    /** CPU withheld from jobs, in MHz. */
    cpuMhz: count(1000),
    /** Memory withheld from jobs. */
    memory: size("1GiB"),
    /** Disk space withheld from jobs. */
    disk: size("10GiB"),
  }),
  /**
   * Directory for host volumes: data on one node, backups on the other. Must be a single file system, because
   * restores rename within it.
   */
  volumesRoot: nonEmpty("/srv/gvfx"),
});

export const witnessSchema = z.strictObject({
  /** Node name of the third Nomad server, which runs no jobs. */
  name: machineName("witness"),
  /** Tailnet address of the third Nomad server (witness). Omit it only if Vultr creates that machine. */
  tailnetAddress: tailnetAddress("100.64.0.13").optional(),
  /** Full tailnet device name, used to tag an existing witness. If omitted, its tags are unchanged. */
  tailnetName: nonEmpty("witness.example-tailnet.ts.net").optional(),
  /** SSH login. */
  ssh: sshSchema,
});

export const vultrSchema = z.discriminatedUnion("enabled", [
  z.strictObject({
    /** Creates the third Nomad server (witness) as a Vultr instance. */
    enabled: z.literal(true),
    /** Vultr plan id. */
    plan: withExample(z.string().regex(/^v[a-z0-9]+(-[a-z0-9]+)+$/, "must be a Vultr plan id"), "vc2-1c-2gb"),
    /** Vultr region id. */
    region: dnsLabel("fra"),
    /** Operating system, exactly as Vultr lists it. A change affects only a recreated instance. */
    os: nonEmpty("Debian 12 x64 (bookworm)"),
    /** Public keys that may log in over the tailnet. */
    sshAuthorizedKeys: z
      .array(nonEmpty("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFZ1WlR0c8o1b7dAqFqJ0mJxqS4wVt3nTn1y8yB2r5fT operator"))
      .min(1),
  }),
  z.strictObject({
    enabled: z.literal(false),
    /** Why the third Nomad server (witness) is not created on Vultr. */
    reason: nonEmpty("the witness is a machine of our own"),
  }),
]);

export const nomadSchema = z.strictObject({
  /** Nomad's HTTPS API, for Terraform and the CLI. */
  address: url("https://100.64.0.11:4646", /^https$/),
  /** Nomad region. */
  region: machineName("global"),
  /** Nomad datacenter. */
  datacenter: nomadDatacenter("dc1"),
  /** Namespace of the platform's jobs and variables. */
  namespace: dnsLabel("gvfx"),
  /** Nomad's data directory. */
  dataDir: nonEmpty("/var/lib/nomad"),
  /** Nomad's configuration directory. */
  configDir: nonEmpty("/etc/nomad.d"),
  /**
   * Minimum heartbeat TTL. A node is marked down after one to two TTLs plus `heartbeatGrace`. Validation refuses a
   * value that makes the worker's failover too slow.
   */
  minHeartbeatTtl: duration("5s"),
  /** Extra wait before a silent node is marked down. */
  heartbeatGrace: duration("6s"),
  /** Heartbeat TTL after a leader election. Must exceed a client's longest backoff, 30s. */
  failoverHeartbeatTtl: duration("31s"),
  /** Time between RPC keepalives. */
  rpcKeepAliveInterval: duration("1s"),
  /** RPC write timeout. An unresponsive peer is detected within this plus `rpcKeepAliveInterval`. */
  rpcConnectionWriteTimeout: duration("2s"),
  /** Validity of the CA. Must exceed `certificateValidity`. */
  caValidity: duration("3650d"),
  /** Validity of node certificates. */
  certificateValidity: duration("365d"),
  /** A deploy renews certificates that expire within this time. */
  certificateRenewal: duration("60d"),
  /** Records the key generations in use. `gvfx rotate` writes it; commit it. */
  rotationFile: nonEmpty("environments/production.rotation.json"),
  /**
   * Nomad's public CA certificate. `gvfx ca` writes it; commit it. With it, other stacks need not read foundation's
   * state, which contains secrets.
   */
  caFile: nonEmpty("environments/production.ca.pem"),
  /**
   * Highest p99 fsync latency that `gvfx doctor` and the cutover accept. Slower disks risk leader elections
   * under load.
   * @default "10ms"
   */
  maxSyncLatency: duration("10ms").optional(),
  /** Adopts the Nomad cluster already running on the nodes. If omitted, foundation refuses such nodes. */
  adopt: nomadAdoptionSchema.optional(),
});

export const consulSchema = z.strictObject({
  /** Consul's HTTP API, for Terraform and the CLI. */
  address: url("https://100.64.0.21:8501"),
  /** Tailnet addresses of the existing Consul servers. If a node is one of them, it keeps its Consul agent. */
  servers: z.array(tailnetAddress("100.64.0.21")).min(1),
  /**
   * Nodes that already run a Consul client agent, which is left unchanged.
   * @default []
   */
  existingAgents: z.array(machineName("server-1")).optional(),
  /** Datacenter of the existing cluster. */
  datacenter: consulDatacenter("dc1"),
  /** DNS domain. Must differ between environments on one tailnet, because split DNS routes by domain. */
  domain: withExample(
    z
      .string()
      .overwrite((text) => text.toLowerCase().replace(/\.$/, ""))
      .regex(/^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/),
    "consul",
  ),
  /** Confirms that Consul enforces ACLs with default deny. Must be true. */
  aclsEnabled: z.boolean(),
  /** Path on the nodes of the servers' CA certificate. Used when `address` is HTTPS. */
  caFile: nonEmpty("/etc/consul.d/ca.pem"),
  /** Path on the nodes of the cluster's base64 gossip key. */
  gossipKeyFile: nonEmpty("/etc/consul.d/gossip.key"),
  /** Set it if the Consul servers require client certificates from `auto_encrypt`. @default false */
  autoEncrypt: z.boolean().optional(),
  /** Configuration directory of the installed Consul agents. */
  configDir: nonEmpty("/etc/consul.d"),
  /** Data directory of the installed Consul agents. */
  dataDir: nonEmpty("/var/lib/consul"),
  /** Upstream DNS servers for names outside `domain`. */
  recursors: z.array(withExample(z.ipv4(), "100.100.100.100")).min(1),
});

/**
 * Returns the schema of a Vault URL. It strips trailing slashes, because Vault redirects a path that contains a double
 * slash.
 */
const vaultUrl = (example: string): z.ZodURL =>
  withExample(
    url(example).overwrite((text) => text.replace(/\/+$/, "")),
    example,
  );

export const vaultSchema = z.strictObject({
  /** API address that the nodes use. */
  address: vaultUrl("https://100.64.0.21:8200"),
  /** API address that the operator uses. If omitted, `address`. */
  operatorAddress: vaultUrl("https://127.0.0.1:18200").optional(),
  /** Tailnet addresses of the Vault servers. */
  servers: z.array(tailnetAddress("100.64.0.21")).min(1),
  /** KV version 2 mount for the platform's secrets. */
  kvMount: withExample(
    z.string().regex(/^\w[\w.-]*(\/\w[\w.-]*)*$/, "must be the path of a mount, without a leading or trailing slash"),
    "gvfx",
  ),
  /**
   * Uses an existing KV mount, and never changes or removes it. If false, foundation creates the mount, and refuses an
   * existing one.
   * @default false
   */
  existingKvMount: z.boolean().optional(),
  /** Vault Enterprise or OpenBao namespace. If omitted, the root namespace. */
  namespace: nonEmpty("admin/trading").optional(),
  /** Path of the JWT auth method for Nomad workloads. */
  authPath: dnsLabel("jwt-nomad"),
  /** Path on the nodes of Vault's CA certificate. If omitted, the system's CAs. */
  caFile: nonEmpty("/etc/nomad.d/vault-ca.pem").optional(),
  /** Renewal period of a task's Vault token. */
  tokenPeriod: duration("30m"),
});
