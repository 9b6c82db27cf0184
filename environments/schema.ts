/** Every decision that an operator makes, as one validated value. */
import * as z from "zod";
import {
  appNodeSchema,
  consulSchema,
  nomadSchema,
  vaultSchema,
  versionsSchema,
  vultrSchema,
  witnessSchema,
} from "./schema/cluster";
import { coverageSchema } from "./schema/coverage";
import { dataMoveSchema } from "./schema/data-move";
import type { defaultsFor } from "./schema/defaults";
import { egressSchema } from "./schema/egress";
import { label, withExample } from "./schema/fields";
import { labSchema } from "./schema/lab";
import { leaseSchema } from "./schema/lease";
import { alertsSchema, backendSchema, cutoverSchema, legacySchema } from "./schema/operations";
import {
  binanceSchema,
  dataPlaneSchema,
  imagesSchema,
  marketsSchema,
  metricsSchema,
  portsSchema,
  replicasSchema,
  resourcesSchema,
  rolloutSchema,
  tuningSchema,
} from "./schema/platform";
import { tailnetSchema } from "./schema/tailnet";

export const environmentSchema = z.strictObject({
  name: label("production"),
  /** Refuse to destroy stateful and singleton resources (prevent_destroy). Off in the lab only. */
  protect: z.boolean(),
  /** Deploying an image without a digest is refused. May be off only where `protect` is. */
  requireImageDigests: z.boolean(),
  versions: versionsSchema,
  /** The two nodes that run the app; each is also a Nomad server. */
  nodes: withExample(
    z
      .array(appNodeSchema)
      .length(2, "must be two app nodes: with the witness they are three voters, of which two are a quorum"),
    [{ name: "server-1" }, { name: "server-2" }],
  ),
  witness: witnessSchema,
  vultr: vultrSchema,
  tailnet: tailnetSchema,
  nomad: nomadSchema,
  lease: leaseSchema,
  /** Left out: any address will do, and nobody asks for it. */
  egress: egressSchema.optional(),
  consul: consulSchema,
  /** Left out: secrets are kept in Nomad Variables. */
  vault: vaultSchema.optional(),
  images: imagesSchema,
  ports: portsSchema,
  replicas: replicasSchema,
  /** Node of the RL service's copies, for its GPU (which its Docker engine must give to containers) or its memory. Left out: one on each. */
  rlServiceNode: label("server-2").optional(),
  rollout: rolloutSchema,
  resources: resourcesSchema,
  markets: marketsSchema,
  /** Binance's market data beside BingX's. Left out: none. Its pairs and intervals are the BINANCE_ keys of `tuning.worker`. */
  binance: binanceSchema.optional(),
  coverage: coverageSchema,
  tuning: tuningSchema,
  dataPlane: dataPlaneSchema,
  /** Metrics of everything, their history on one screen, and alerts by them. Left out: each service has its own, and nobody keeps them. */
  metrics: metricsSchema.optional(),
  backend: backendSchema,
  alerts: alertsSchema,
  legacy: legacySchema,
  dataMove: dataMoveSchema,
  cutover: cutoverSchema,
  /** The machines themselves, where they are containers that LabStack makes. */
  lab: labSchema.optional(),
});

/** A validated environment: durations, sizes and ports are their own types. */
export type Environment = z.output<typeof environmentSchema>;
/** An environment with every default written out: durations and sizes as text, ports as numbers. */
export type EnvironmentInput = z.input<typeof environmentSchema>;
/** What an environment file writes: an EnvironmentInput, less any field that has a default. */
export type EnvironmentFile = OptionalIn<EnvironmentInput, ReturnType<typeof defaultsFor>>;
type OptionalIn<T, Defaults> = T extends readonly (infer Item)[]
  ? OptionalIn<Item, Defaults extends readonly (infer Default)[] ? Default : unknown>[]
  : T extends object
    ? { [K in keyof T as Exclude<K, keyof Defaults>]: T[K] } & {
        [K in keyof T & keyof Defaults]?: OptionalIn<T[K], Defaults[K]>;
      }
    : T;
/** The lab's section of an environment that has one. */
export type Lab = NonNullable<Environment["lab"]>;
export type AppNode = Environment["nodes"][number];
/** The app node that does not hold the data: it has the backups, and what was measured. */
export function nodeWithoutData({ nodes, dataPlane }: Pick<Environment, "nodes" | "dataPlane">): AppNode {
  return nodes.find(({ name }) => name !== dataPlane.node)!;
}
/** Whether the Consul agent on a node or the witness is the operator's own, which the platform uses and never changes. */
export function hasExistingConsul(env: Pick<Environment, "nodes" | "witness" | "consul">, name: string): boolean {
  const address = [...env.nodes, env.witness].find((node) => node.name === name)?.tailnetAddress;
  return env.consul.servers.some((server) => server === address) || Boolean(env.consul.existingAgents?.includes(name));
}
