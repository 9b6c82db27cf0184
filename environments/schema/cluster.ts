/** Nodes and the three control planes: Nomad, Consul, Vault. */
import * as z from "zod";
import { adoptionSchema } from "./adoption";
import {
  count,
  duration,
  label,
  nonEmpty,
  portNumber,
  semver,
  sha256,
  size,
  tailnetAddress,
  url,
  withExample,
} from "./fields";

/** A program that nodes run, at an exact version. */
const program = (name: string, version: string) =>
  z.strictObject({
    version: semver(version),
    /** Where a node without it downloads the zip archive. */
    url: url(`https://releases.hashicorp.com/${name}/${version}/${name}_${version}_linux_amd64.zip`),
    /** Checked before anything is unpacked. */
    sha256: sha256(),
  });

export const versionsSchema = z.strictObject({
  nomad: program("nomad", "2.0.5"),
  consul: program("consul", "1.21.4"),
  /** Debian package version that the witness installs from Tailscale's own repository. */
  tailscale: semver("1.90.6"),
});

export const sshSchema = z.strictObject({
  user: nonEmpty("deploy"),
  port: portNumber(22),
  /** Where the operator reaches SSH when it is not the tailnet address, for example a port published on loopback. */
  host: nonEmpty("127.0.0.1").optional(),
  /**
   * Public host key. Pinned: no command connects to a node that answers with another.
   * Left out in a lab only, whose stack makes the machines and their keys.
   * Terraform's SSH compares only one of a node's keys: ECDSA before RSA before Ed25519.
   */
  hostKey: withExample(
    z
      .string()
      .regex(
        /^(ssh-ed25519|ecdsa-sha2-nistp256|ssh-rsa) [A-Za-z0-9+/=]+$/,
        "must be a public host key as /etc/ssh/ssh_host_ecdsa_key.pub has it, without comment (a node without that file: ssh_host_ed25519_key.pub)",
      ),
    "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBDs1vxozWQj1xFoJ/gwe2FX+VYGfEgpj4iCbbO2h/pCYfFY2hiVYyIpWVFMzv9MkvVawV8bGK0UX/5v1Mym8Aiw=",
  ).optional(),
});

export const appNodeSchema = z.strictObject({
  name: label("server-1"),
  /** Full name of the device in the tailnet, for its tags. */
  tailnetName: nonEmpty("server-1.example-tailnet.ts.net"),
  tailnetAddress: tailnetAddress("100.64.0.11"),
  ssh: sshSchema,
  /** Kept free for the Nomad server and the system: the scheduler never places work on it. */
  reserved: z.strictObject({ cpuMhz: count(1000), memory: size("1GiB"), disk: size("10GiB") }),
  /**
   * Folder on the node for the jobs' volumes: the data on one node, its backups on the other.
   * A move of the data plane swaps them. Must be one file system, or restores cannot rename.
   */
  volumesRoot: nonEmpty("/srv/gvfx"),
});

export const witnessSchema = z.strictObject({
  name: label("witness"),
  /** Address of a machine that exists already. Left out when Vultr makes the machine: the address is then read back. */
  tailnetAddress: tailnetAddress("100.64.0.13").optional(),
  /** Full device name of a machine that exists already, so that foundation tags it. Left out: its tags are left alone. */
  tailnetName: nonEmpty("witness.example-tailnet.ts.net").optional(),
  ssh: sshSchema,
});

export const vultrSchema = z.discriminatedUnion("enabled", [
  z.strictObject({
    enabled: z.literal(true),
    plan: withExample(z.string().regex(/^v[a-z0-9]+(-[a-z0-9]+)+$/, "must be a Vultr plan id"), "vc2-1c-2gb"),
    region: label("fra"),
    /** Name of the operating system exactly as Vultr lists it. */
    os: nonEmpty("Debian 12 x64 (bookworm)"),
    /** Public keys that may log in to the witness over the tailnet. */
    sshAuthorizedKeys: z
      .array(nonEmpty("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFZ1WlR0c8o1b7dAqFqJ0mJxqS4wVt3nTn1y8yB2r5fT operator"))
      .min(1),
  }),
  z.strictObject({ enabled: z.literal(false), reason: nonEmpty("the lab's witness is a container") }),
]);

export const nomadSchema = z.strictObject({
  /** Literal address that the provider and the CLI use; a resource's address is unknown while it is replaced. */
  address: url("https://100.64.0.11:4646", /^https$/),
  region: label("global"),
  datacenter: label("dc1"),
  namespace: label("gvfx"),
  /** Where the agents keep their state. */
  dataDir: nonEmpty("/var/lib/nomad"),
  configDir: nonEmpty("/etc/nomad.d"),
  /**
   * A node counts as lost one to two of these plus `heartbeatGrace` after its last heartbeat.
   * environments/singleton and docs/design/worker.md say how these times depend on each other and on the lease's.
   */
  minHeartbeatTtl: duration("5s"),
  /** Added to the heartbeat's TTL before a node counts as lost. */
  heartbeatGrace: duration("6s"),
  /** TTL that a new leader gives every node. Longer than the 30 s that a client may wait after it was told that there is no leader. */
  failoverHeartbeatTtl: duration("31s"),
  /** A silent peer is noticed within this and `rpcConnectionWriteTimeout` together. */
  rpcKeepAliveInterval: duration("1s"),
  rpcConnectionWriteTimeout: duration("2s"),
  /** Life of the certificate authority and of node certificates, and how long before the end a deploy renews them. */
  caValidity: duration("3650d"),
  certificateValidity: duration("365d"),
  certificateRenewal: duration("60d"),
  /** File that says which generation of the cluster's keys is in use. `gvfx rotate` writes it, from the first rotation on; commit it. Each environment has its own. */
  rotationFile: nonEmpty("environments/production.rotation.json"),
  /**
   * PEM of the authority of Nomad's certificates, which is public. `gvfx authority` writes it after foundation's first deploy; commit it.
   * With it, data-plane, app and cutover read no other stack's state, so planning them needs none of foundation's secrets.
   */
  authorityFile: nonEmpty("environments/production.ca.pem"),
  /** Slowest synchronous write (99th percentile) that `doctor` and the cutover accept of a node's disk. Slower disks risk leader elections under load. Left out: 10ms. */
  maxSyncLatency: duration("10ms").optional(),
  /** Takes over the Nomad cluster that already runs on the nodes. Left out: foundation refuses such nodes. */
  adopt: adoptionSchema.optional(),
});

export const consulSchema = z.strictObject({
  address: url("https://100.64.0.21:8501"),
  /** Tailnet addresses of the existing servers. A node with one of these addresses keeps its own agent and configuration. */
  servers: z.array(tailnetAddress("100.64.0.21")).min(1),
  /** Nodes that already run a Consul client agent, which is used as it is. Left out: none. */
  existingAgents: z.array(label("server-1")).optional(),
  datacenter: label("dc1"),
  /** DNS domain. A second environment on the same tailnet needs another one, since split DNS is by domain. */
  domain: withExample(z.string().regex(/^[a-z0-9-]+(\.[a-z0-9-]+)*$/), "consul"),
  /** Whether ACLs are on in the existing servers, with default deny. */
  aclsEnabled: z.boolean(),
  /** PEM file on the nodes with the authority that signed the servers' certificates. */
  caFile: nonEmpty("/etc/consul.d/ca.pem"),
  /** File from which the nodes' agents read the base64 gossip key of the existing cluster, which is a secret. */
  gossipKeyFile: nonEmpty("/etc/consul.d/gossip.key"),
  /** Set when the servers demand a certificate of their clients, and hand it out by auto_encrypt. Left out when they demand none. */
  autoEncrypt: z.boolean().optional(),
  configDir: nonEmpty("/etc/consul.d"),
  dataDir: nonEmpty("/var/lib/consul"),
  /** Resolvers for every name outside the domain. */
  recursors: z.array(withExample(z.ipv4(), "100.100.100.100")).min(1),
});

/** Without a trailing slash: Vault redirects a path with two. */
const vaultUrl = (example: string): z.ZodURL =>
  withExample(
    url(example).overwrite((text) => text.replace(/\/+$/, "")),
    example,
  );

export const vaultSchema = z.strictObject({
  address: vaultUrl("https://100.64.0.21:8200"),
  /** Where the operator reaches it when that is another address, for example a port published on loopback. */
  operatorAddress: vaultUrl("https://127.0.0.1:18200").optional(),
  servers: z.array(tailnetAddress("100.64.0.21")).min(1),
  /** KV version 2 mount that holds the platform's secrets. */
  kvMount: withExample(
    z.string().regex(/^\w[\w.-]*(\/\w[\w.-]*)*$/, "must be the path of a mount, without a leading or trailing slash"),
    "gvfx",
  ),
  /** Use a KV version 2 mount that already exists; foundation then never creates, changes or removes it. Left out: foundation creates the mount, and deploy refuses one that it did not create. */
  existingKvMount: z.boolean().optional(),
  /** Vault Enterprise or OpenBao namespace of the mount and the auth method. Left out: the root namespace. */
  namespace: nonEmpty("admin/trading").optional(),
  /** Path of the JWT auth method for Nomad workloads. */
  authPath: label("jwt-nomad"),
  /** PEM file on the nodes with the authority that signed Vault's certificate. */
  caFile: nonEmpty("/etc/nomad.d/vault-ca.pem").optional(),
  /** Life of a task's Vault token between renewals. */
  tokenPeriod: duration("30m"),
});
