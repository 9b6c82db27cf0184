/** The names and facts that follow from a block of the environment's `services`. */
import type { Port } from "./units";

/** Prefix of a service's job ID. It prevents collisions with platform jobs that a later release adds. */
export const DECLARED_SERVICE_PREFIX = "gvfx-svc-";
export type DeclaredServiceJob = `${typeof DECLARED_SERVICE_PREFIX}${string}`;

/** The fields of a service's block that other parts of the platform derive from. */
export interface ServiceBlock {
  readonly image?: string;
  readonly appImage?: "backend" | "frontend" | "rlService";
  readonly port?: Port;
  readonly hostPort?: Port;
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
  readonly secrets: readonly string[];
  readonly replicas: number;
}

/** The part of an environment that declares services. */
export interface WithServices {
  readonly services?: Readonly<Record<string, ServiceBlock>>;
}

export const serviceJobId = (name: string): DeclaredServiceJob => `${DECLARED_SERVICE_PREFIX}${name}`;

/** Returns the environment's services, in the order of its file. */
export function listDeclaredServices({ services = {} }: WithServices): ServiceFacts[] {
  return Object.entries(services).map(([name, { volume, ...block }]) => ({
    name,
    job: serviceJobId(name),
    appImage: block.appImage ?? null,
    hostPort: block.hostPort ?? block.port,
    reachableBy: block.reachableBy ?? [],
    volume:
      typeof volume === "string" ? { path: volume, backedUp: true } : volume && { path: volume.path, backedUp: false },
    secrets: [...new Set(block.secrets)],
    replicas: block.replicas ?? 1,
  }));
}
