import { production } from "../../../environments/example";
import type { EnvironmentInput } from "../../../environments/schema";

const { vault: _vault, ...withoutVault } = production;
const { consulTag: _consul, vaultTag: _vaultTag, ...tailnet } = production.tailnet as Record<string, unknown>;
const { vault: _snapshot, ...clusterSnapshots } = production.dataPlane.backup.clusterSnapshots;

/**
 * Three existing machines with their own Consul servers and Nomad cluster, no Vault, and a laptop as the legacy host.
 */
export const colocated = {
  ...withoutVault,
  witness: {
    name: "witness",
    tailnetName: "witness.example-tailnet.ts.net",
    tailnetAddress: "100.64.0.13",
    ssh: production.nodes[0].ssh,
  },
  vultr: { enabled: false, reason: "the witness exists already" },
  tailnet: {
    ...tailnet,
    tags: { server: "tag:nomad-server", client: "tag:nomad-client", app: "tag:gvfx-app", db: "tag:gvfx-db" },
    legacyIdentity: "user",
  },
  nomad: { ...production.nomad, adopt: { clients: ["100.64.0.14"] } },
  declined: { nomadRpcTls: "the other client must keep its jobs" },
  consul: {
    ...production.consul,
    address: "http://100.64.0.11:8500",
    servers: ["100.64.0.11", "100.64.0.12", "100.64.0.13"],
  },
  lease: { ...production.lease, fallback: { enabled: true } },
  dataPlane: { ...production.dataPlane, backup: { ...production.dataPlane.backup, clusterSnapshots } },
} as EnvironmentInput;
