/** Production, with its addresses leading to doubles. */
import { IMAGE_ROLES } from "../../../../contracts/images";
import { Size } from "../../../../contracts/units";
import { parseEnvironment } from "../../../../environments/parse";
import { production } from "../../../../environments/example";
import type { Environment } from "../../../../environments/schema";
import { NODE_HOST_KEY } from "./node";

export type VaultEnvironment = Environment & { readonly vault: NonNullable<Environment["vault"]> };

export function productionEnvironment(): VaultEnvironment {
  return parseEnvironment("production", production) as VaultEnvironment;
}

export interface Addresses {
  readonly consul?: string;
  readonly vault?: string;
  readonly registry?: string;
  /** Folder in which the nodes keep their files. */
  readonly files?: string;
}

/** Returns production with the doubles' addresses. Nodes are reached by name, which the ssh double resolves. */
export function doubledEnvironment({ consul, vault, registry, files }: Addresses = {}): VaultEnvironment {
  const env = productionEnvironment();
  const at = (path: string): string => (files === undefined ? path : files + path);
  const host = registry ?? env.images.registry.host;
  return {
    ...env,
    nodes: env.nodes.map((node) => ({
      ...node,
      volumesRoot: at(node.volumesRoot),
      ssh: { ...node.ssh, host: node.name, hostKey: NODE_HOST_KEY },
    })),
    resources: {
      ...env.resources,
      api: { ...env.resources.api, memoryMax: Size.gibibytes(4) },
      rlService: { ...env.resources.rlService, memoryMax: Size.gibibytes(32) },
    },
    // The tests' own machine may be small.
    dataMove: { ...env.dataMove, room: Size.mebibytes(1) },
    nomad: { ...env.nomad, dataDir: at(env.nomad.dataDir) },
    consul: {
      ...env.consul,
      address: consul ?? env.consul.address,
      caFile: at(env.consul.caFile),
      gossipKeyFile: at(env.consul.gossipKeyFile),
      dataDir: at(env.consul.dataDir),
    },
    vault: {
      ...env.vault,
      address: vault ?? env.vault.address,
      caFile: at("/etc/nomad.d/vault-ca.pem"),
      ...(vault ? { servers: ["127.0.0.1"] } : {}),
    },
    images: {
      ...env.images,
      // No test may reach a public registry.
      ...Object.fromEntries(IMAGE_ROLES.map((role) => [role, `${host}/${role.toLowerCase()}`])),
      lockFile: at("/images.lock.json"),
      registry: { host, credentials: { delivery: "node-file", path: at("/etc/nomad.d/registry.json") } },
      backend: `${host}/tv-goldviewfx-backend`,
      frontend: `${host}/tv-goldviewfx-frontend`,
      rlService: `${host}/tv-goldviewfx-rl-service`,
    },
  };
}
