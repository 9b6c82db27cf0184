/**
 * Lab variant that simulates an operator's machines before the first deploy: three with their own Consul and Nomad, no
 * Vault, an exit node, and a laptop as the legacy host. `gvfx lab up` creates only these machines. The operator's
 * environment file comes from `gvfx init`.
 */
import { production } from "../../environments/example";
import { labWithEgress as lab } from "./lab";
import type { EnvironmentInput } from "../../environments/schema";

const EXTRA_CLIENT_ADDRESS = "100.127.0.15";
/** Ports of the frontend and Convex, which respond once the platform is deployed. */
const APP_PORTS = [3000, 3210];
const { vault: _vault, ...withoutVault } = lab;
const {
  consulTag: _consulTag,
  vaultTag: _vaultTag,
  ...tailnet
} = lab.tailnet as Extract<EnvironmentInput["tailnet"], { enabled: true }>;
const machines = lab.lab!;

export const labExistingMachines: EnvironmentInput = {
  ...withoutVault,
  tailnet: { ...tailnet, legacyIdentity: "user" },
  nomad: { ...lab.nomad, dataDir: "/opt/nomad/data", adopt: { clients: [EXTRA_CLIENT_ADDRESS] } },
  declined: { ...lab.declined, nomadRpcTls: "the extra client must keep its job" },
  consul: {
    ...lab.consul,
    address: "http://100.127.0.11:8500",
    servers: [...lab.nodes, lab.witness].map(({ tailnetAddress }) => tailnetAddress!),
    dataDir: "/opt/consul",
  },
  lease: { ...lab.lease, fallback: { enabled: true } },
  dataPlane: {
    ...lab.dataPlane,
    // The real worker needs the operator's pool: with a smaller one, its streamed rows wait behind its other work.
    postgres: { ...lab.dataPlane.postgres, appPool: production.dataPlane.postgres.appPool },
    backup: { ...lab.dataPlane.backup, clusterSnapshots: { consul: { permitted: true } } },
  },
  lab: {
    ...machines,
    images: { ...machines.images, node: "gvfx-lab/existing:lab" },
    existing: { client: EXTRA_CLIENT_ADDRESS, releases: "100.127.0.42" },
    published: machines.published.filter(
      ({ machine, port }) =>
        ["registry", "control", "exchange"].includes(machine) ||
        (machine.startsWith("server") && APP_PORTS.includes(port)),
    ),
  },
};
