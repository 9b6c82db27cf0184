/** The names and facts that follow from a block of the environment's `services`. */
import type { Port } from "./units";

/** Prefix of a service's job ID. It prevents collisions with platform jobs that a later release adds. */
export const DECLARED_SERVICE_PREFIX = "gvfx-svc-";
export type DeclaredServiceJob = `${typeof DECLARED_SERVICE_PREFIX}${string}`;

/** The fields of a service's block that other parts of the platform derive from. */
export interface ServiceBlock {
  readonly image?: string;
  readonly appImage?: "backend" | "frontend" | "rlService";
  readonly port?: number;
  readonly hostPort?: number;
  readonly reachableBy?: readonly ("operators" | "users")[];
  readonly volume?: string | { readonly path: string; readonly backup: false; readonly reason: string };
  readonly secrets?: readonly string[];
  readonly replicas?: number;
}

export interface ServiceFacts {
  /** The block's key. */
  readonly name: string;
  /** The Nomad job's ID, and the name of its Consul service and host volume. */
  readonly job: DeclaredServiceJob;
  readonly appImage: NonNullable<ServiceBlock["appImage"]> | null;
  /** The fixed port on the node's tailnet address. */
  readonly hostPort: Port | undefined;
  readonly reachableBy: NonNullable<ServiceBlock["reachableBy"]>;
  readonly volume: { readonly path: string; readonly backedUp: boolean } | undefined;
  /** The secrets' names in the secret store. */
  readonly secrets: readonly string[];
  /** Whether it receives one of the exchange's credentials, and so can place orders. */
  readonly holdsExchangeKey: boolean;
  readonly replicas: number;
}

/** The part of an environment that declares services. */
export interface WithServices {
  readonly services?: Readonly<Record<string, ServiceBlock>>;
}

export const serviceJobId = (name: string): DeclaredServiceJob => `${DECLARED_SERVICE_PREFIX}${name}`;

/** Matches the app's credentials for the exchange, and a service's own that are named after it. */
export const EXCHANGE_CREDENTIAL = /BINGX_/;

/** Splits an entry of `secrets`, which is `NAME`, or `VARIABLE:NAME` if the service expects another name. */
export function parseSecretEntry(entry: string): { readonly variable: string; readonly field: string } {
  const [variable, field = variable] = entry.split(":");
  return { variable, field };
}

const listStoredNames = ({ secrets = [] }: Pick<ServiceBlock, "secrets">): string[] => [
  ...new Set(secrets.map((entry) => parseSecretEntry(entry).field)),
];

/** Returns the environment's services, in the order of its file. */
export function listDeclaredServices({ services = {} }: WithServices): ServiceFacts[] {
  return Object.entries(services).map(([name, { volume, ...block }]) => ({
    name,
    job: serviceJobId(name),
    appImage: block.appImage ?? null,
    hostPort: (block.hostPort ?? block.port) as Port | undefined,
    reachableBy: block.reachableBy ?? [],
    volume:
      typeof volume === "string" ? { path: volume, backedUp: true } : volume && { path: volume.path, backedUp: false },
    secrets: listStoredNames(block),
    holdsExchangeKey: listStoredNames(block).some((field) => EXCHANGE_CREDENTIAL.test(field)),
    replicas: block.replicas ?? 1,
  }));
}
