/** Checks that each service has its host port to itself. Otherwise it could not bind, or another grant would open it. */
import { listDeclaredServices } from "../../contracts/declared-services";
import { listFixedPorts } from "../../contracts/fixed-ports";
import { CLUSTER_PORTS, NOMAD_DYNAMIC_PORTS } from "../../contracts/services";
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";

/** Returns the user of each port on the app nodes, apart from the services. */
export function mapNodePorts({ ports, metrics, nodes, witness, consul, legacy }: Environment): Map<number, string> {
  const portOf = (url: string): number => Number(new URL(url).port || (url.startsWith("https:") ? 443 : 80));
  const hasLegacy = legacy.host.node !== undefined && !legacy.retired;
  const hasLegacyConvex = hasLegacy && new URL(legacy.convexUrl).hostname === legacy.host.tailnetAddress;
  const hasConsulServer = nodes.some(({ tailnetAddress }) => consul.servers.includes(tailnetAddress));
  const label = (user: string, used: readonly number[]): [number, string][] => used.map((port) => [port, user]);
  return new Map([
    ...Object.entries(CLUSTER_PORTS).flatMap(([name, port]) => label(name, [port])),
    ...[...nodes, witness].flatMap(({ ssh }) => label("ssh", [ssh.port])),
    ...label("Consul's API", hasConsulServer ? [portOf(consul.address)] : []),
    ...label("a legacy process", hasLegacy ? Object.values(legacy.ports) : []),
    ...label("legacy's Convex", hasLegacyConvex ? [portOf(legacy.convexUrl)] : []),
    ...listFixedPorts({ ports, metrics }).flatMap(({ port, job }) => label(job, [port])),
  ]);
}

export function validateServicePorts(env: Environment): ValidationFinding[] {
  if (!env.services) return [];
  const { min, max } = NOMAD_DYNAMIC_PORTS;
  const users = mapNodePorts(env);
  return listDeclaredServices(env).flatMap(({ name, hostPort }) => {
    if (hostPort === undefined) return [];
    const user = users.get(hostPort);
    if (!user) users.set(hostPort, `services.${name}`);
    if (!user && (hostPort < min || hostPort > max)) return [];
    const problem = user
      ? `is also the port of ${user} on the nodes`
      : `is in Nomad's dynamic range (${min}-${max}), which other jobs use and operators reach whatever reachableBy says`;
    let example = 10_000 + (hostPort % 10_000);
    while (users.has(example)) example += 1;
    const message = `${hostPort} ${problem}; set hostPort to a free port, which clients then use`;
    return [{ path: `services.${name}.hostPort`, message, example }];
  });
}
