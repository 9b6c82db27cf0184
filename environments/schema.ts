/** Schema of an environment, which holds every setting that an operator controls. */
import * as z from "zod";
import { loadSandboxSettings } from "./add-ons";
import { appSchema } from "./schema/app";
import {
  appNodeSchema,
  consulSchema,
  nomadSchema,
  vaultSchema,
  versionsSchema,
  vultrSchema,
  witnessSchema,
} from "./schema/cluster";
import { marketDataCoverageSchema } from "./schema/coverage";
import { dataMoveSchema } from "./schema/data-move";
import { declinedSchema } from "./schema/declined";
import type { defaultsFor } from "./schema/defaults";
import { egressSchema } from "./schema/egress";
import { dnsLabel, duration, machineName, withExample } from "./schema/fields";
import { gatewaySchema } from "./schema/gateway";
import { leaseSchema } from "./schema/lease";
import { alertsSchema, terraformBackendSchema, cutoverSchema, legacyHostSchema } from "./schema/operations";
import { patchesSchema, waiversSchema } from "./schema/patches";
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
import { servicesSchema } from "./schema/services";
import { tailnetSchema } from "./schema/tailnet";

/** The schemas of the sections that add-ons define. An add-on declares its own by merging into this interface. */
// oxlint-disable-next-line typescript/no-empty-object-type
export interface AddOnSections {}

const addOnSections = loadSandboxSettings<{ sections: AddOnSections }>()?.sections ?? ({} as AddOnSections);

export const environmentSchema = z.strictObject({
  /** Environment name. Default paths, the Nomad namespace and the tag prefix derive from it. */
  name: dnsLabel("production"),
  /** Sets `prevent_destroy` on stateful and singleton resources. Disable it only for disposable machines. */
  protect: z.boolean(),
  /** Refuses to deploy an image without a digest. Must be true while `protect` is. */
  requireImageDigests: z.boolean(),
  versions: versionsSchema,
  /** The two app nodes. Each is a Nomad server and client. */
  nodes: withExample(
    z
      .array(appNodeSchema)
      .length(2, "must be two app nodes: with the witness they form three voters, with a quorum of two"),
    [{ name: "server-1" }, { name: "server-2" }],
  ),
  witness: witnessSchema,
  vultr: vultrSchema,
  tailnet: tailnetSchema,
  nomad: nomadSchema,
  lease: leaseSchema,
  /**
   * Pins the public addresses used to reach the exchange. If omitted, the cutover requires
   * `declined.exchangeAllowlist`.
   */
  egress: egressSchema.optional(),
  consul: consulSchema,
  /** Stores secrets in Vault. If omitted, they are in Nomad Variables. */
  vault: vaultSchema.optional(),
  /** Image repository for `<key>`. */
  images: imagesSchema,
  /** Tailnet port of `<key>`. */
  ports: portsSchema,
  /** Origins that the gateways accept. If omitted, none. */
  gateway: gatewaySchema.optional(),
  /** Number of `<key>` allocations. */
  replicas: replicasSchema,
  /**
   * Pins the RL service to one app node, for its memory or GPU (which Docker must expose). If omitted, replicas spread
   * over both.
   */
  rlServiceNode: machineName("server-2").optional(),
  rollout: rolloutSchema,
  /** CPU and memory of each `<key>` allocation. */
  resources: resourcesSchema,
  markets: marketsSchema,
  /**
   * Also ingests Binance market data; requires `legacy.retired`. The `BINANCE_*` keys of `tuning.worker`
   * select pairs and intervals. If omitted, BingX only.
   */
  binance: binanceSchema.optional(),
  /**
   * Age at which trades, order books, tickers and mark prices are **deleted permanently**. The exchange does not serve
   * them again. If omitted, they are kept.
   */
  marketDataRetention: duration("30d").optional(),
  /**
   * Works around the app's market data bugs (docs/reference/app-faults.md).
   * @default true
   */
  marketDataCorrections: withExample(z.boolean(), false).optional(),
  /**
   * Rewrites stored market data that differs from the exchange's, and fills its gaps (docs/guides/backfill.md). If
   * false, a difference only warns.
   * @default true
   */
  marketDataRepair: withExample(z.boolean(), false).optional(),
  /**
   * Compares the app's positions with the exchange's (docs/guides/trading.md#positions). If omitted, for every symbol.
   */
  positions: z
    .strictObject({
      /**
       * If false, the platform never reads the exchange account.
       * @default true
       */
      compare: withExample(z.boolean(), false).optional(),
      /** Symbols that you trade by hand. Their positions are neither shown nor compared. If omitted, none. */
      exclude: withExample(z.array(z.string().regex(/^[A-Z0-9]+-?USD[TC]$/, "must be a symbol such as ETH-USDT")), [
        "ETH-USDT",
      ]).optional(),
    })
    .optional(),
  coverage: marketDataCoverageSchema,
  /** Environment variables for `<key>`, validated against the app's contract. */
  tuning: tuningSchema,
  /** Declares further settings, secrets and jobs of the app. If omitted, none. */
  app: appSchema.optional(),
  /** Your own long-running services, by name. Each runs as `gvfx-svc-NAME`. If omitted, none. */
  services: servicesSchema.optional(),
  /** Changes to generated jobs, by job ID: a merge patch of the job in Nomad's API form. If omitted, none. */
  patches: patchesSchema.optional(),
  /** The guardrails that a job may break. If omitted, none. */
  waivers: waiversSchema.optional(),
  dataPlane: dataPlaneSchema,
  /** Enables Prometheus, the dashboard and metric alerts. If omitted, none. */
  metrics: metricsSchema.optional(),
  backend: terraformBackendSchema,
  alerts: alertsSchema,
  /**
   * The safeguards that you go without, each with your reason. The data move and the cutover require every safeguard
   * that you do not decline. If omitted, none.
   */
  declined: declinedSchema.optional(),
  legacy: legacyHostSchema,
  dataMove: dataMoveSchema,
  cutover: cutoverSchema,
  ...addOnSections,
});

/** A validated environment, with durations, sizes and ports parsed into Duration, Size and Port. */
export type Environment = z.output<typeof environmentSchema>;
/** An environment with every default written out: durations and sizes as text, ports as numbers. */
export type EnvironmentInput = z.input<typeof environmentSchema>;
/** The content of an environment file: an EnvironmentInput in which fields with a default are optional. */
export type EnvironmentFile = OptionalIn<EnvironmentInput, ReturnType<typeof defaultsFor>>;
type OptionalIn<T, Defaults> = T extends readonly (infer Item)[]
  ? OptionalIn<Item, Defaults extends readonly (infer Default)[] ? Default : unknown>[]
  : T extends object
    ? { [K in keyof T as Exclude<K, keyof Defaults>]: T[K] } & {
        [K in keyof T & keyof Defaults]?: OptionalIn<T[K], Defaults[K]>;
      }
    : T;
export type AppNode = Environment["nodes"][number];
/** Returns the app node that is not the data node. It stores the backups and the metrics. */
export function getBackupNode({ nodes, dataPlane }: Pick<Environment, "nodes" | "dataPlane">): AppNode {
  return nodes.find(({ name }) => name !== dataPlane.node)!;
}
/**
 * Returns whether the named node or witness runs the operator's own Consul agent, which the platform uses but never
 * changes.
 */
export function hasExistingConsul(env: Pick<Environment, "nodes" | "witness" | "consul">, name: string): boolean {
  const address = [...env.nodes, env.witness].find((node) => node.name === name)?.tailnetAddress;
  return env.consul.servers.some((server) => server === address) || Boolean(env.consul.existingAgents?.includes(name));
}
