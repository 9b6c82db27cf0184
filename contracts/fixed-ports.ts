/** The fixed ports that jobs publish on the app nodes. The tailnet policy grants them, and the port guard filters them. */
import { listDeclaredServices, type WithServices } from "./declared-services";
import { JOBS, type DEFAULT_PORTS, type JobName } from "./services";
import type { Port } from "./units";

export interface FixedPort {
  readonly port: Port;
  /** The only job that may publish the port. */
  readonly job: JobName;
}

type PortName = keyof typeof DEFAULT_PORTS;

interface WithPorts extends WithServices {
  readonly ports: Readonly<Record<PortName, Port>>;
  readonly metrics?: { readonly port: Port };
}

const JOB_BY_PORT: Readonly<Record<PortName, JobName>> = {
  frontend: JOBS.gateway,
  api: JOBS.gateway,
  rlService: JOBS.gateway,
  convex: JOBS.convex,
  convexSite: JOBS.convex,
  postgres: JOBS.postgres,
  objectstore: JOBS.objectstore,
};

export function listFixedPorts(env: WithPorts): FixedPort[] {
  return [
    ...Object.entries(env.ports).map(([name, port]) => ({ port, job: JOB_BY_PORT[name as PortName] })),
    ...(env.metrics ? [{ port: env.metrics.port, job: JOBS.metrics }] : []),
    ...listDeclaredServices(env).flatMap(({ job, hostPort }) =>
      hostPort === undefined ? [] : { port: hostPort, job },
    ),
  ];
}

/** Returns the host ports of the environment's services, or of those whose `reachableBy` lists `people`. */
export function listServicePorts(env: WithServices, people?: "operators" | "users"): Port[] {
  return listDeclaredServices(env)
    .filter(({ reachableBy }) => people === undefined || reachableBy.includes(people))
    .flatMap(({ hostPort }) => hostPort ?? []);
}
