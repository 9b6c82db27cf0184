/** Checks that the ports that the platform needs on a node are free, and not used by the legacy deployment. */
import { FOREIGN_AGENT_FIX } from "../../../../constructs/cluster/apply/ownership";
import { listDeclaredServices } from "../../../../contracts/declared-services";
import { CLUSTER_PORTS } from "../../../../contracts/services";
import { hasExistingConsul, type Environment } from "../../../../environments/schema";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { ListeningSocket, NodeFacts } from "../probe/facts";
import { parseEndpoint, type ProbedNode } from "../probe/plan";
import { GRANT_SUDO_FIX } from "../check";

interface RequiredPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  /** Addresses on which the platform will listen. */
  readonly addresses: readonly string[];
  readonly by: string;
  /** Names of the programs that listen on the port once the platform runs. */
  readonly programs: readonly string[];
  /** Whether Docker publishes the port for a container. */
  readonly published?: boolean;
}

const NOMAD_PROGRAMS = ["nomad"];
const CONSUL_PROGRAMS = ["consul"];
/**
 * Process name of the listener on ports that Docker publishes. On a node that runs Nomad, such ports are assumed to
 * belong to Nomad jobs.
 */
const DOCKER_PROXY_PROGRAMS = ["docker-proxy"];

export function requiredPorts(env: Environment, node: ProbedNode): RequiredPort[] {
  const tailnet = [node.address];
  const both = ["127.0.0.1", node.address];
  const P = CLUSTER_PORTS;
  const agents: RequiredPort[] = [
    { protocol: "tcp", port: P.nomadHttp, addresses: both, by: "Nomad's API", programs: NOMAD_PROGRAMS },
    { protocol: "tcp", port: P.nomadRpc, addresses: tailnet, by: "Nomad's RPC", programs: NOMAD_PROGRAMS },
    ...tcpAndUdp({ port: P.nomadSerf, addresses: tailnet, by: "Nomad's gossip", programs: NOMAD_PROGRAMS }),
    ...tcpAndUdp({ port: P.consulSerfLan, addresses: tailnet, by: "Consul's gossip", programs: CONSUL_PROGRAMS }),
    { protocol: "tcp", port: P.consulHttp, addresses: both, by: "Consul's API", programs: CONSUL_PROGRAMS },
    ...tcpAndUdp({ port: P.dns, addresses: both, by: "Consul's DNS", programs: CONSUL_PROGRAMS }),
  ];
  if (node.role === "witness") return agents;
  const toUse = ([by, port]: [string, number]): RequiredPort => ({
    protocol: "tcp",
    port,
    addresses: tailnet,
    by,
    programs: DOCKER_PROXY_PROGRAMS,
    published: true,
  });
  return [...agents, ...publishedPorts(env, node).map(toUse)];
}

function tcpAndUdp(use: Omit<RequiredPort, "protocol">): RequiredPort[] {
  return (["tcp", "udp"] as const).map((protocol) => ({ protocol, ...use }));
}

function publishedPorts({ ports, services }: Environment, node: ProbedNode): [service: string, port: number][] {
  const { frontend, api, rlService, postgres, objectstore, convex, convexSite } = ports;
  const declared = listDeclaredServices({ services }).flatMap(({ name, hostPort, volume }): [string, number][] =>
    hostPort === undefined || (volume && !node.holdsData) ? [] : [[`services.${name}`, hostPort]],
  );
  return Object.entries<number>({
    frontend,
    api,
    "rl-service": rlService,
    ...(node.holdsData ? { postgres, objectstore, convex, "convex-site": convexSite } : {}),
  }).concat(declared);
}

/**
 * Returns whether a listener conflicts with a required port. A stub resolver on 127.0.0.53 does not; a wildcard
 * listener does.
 */
function conflictsWithListener(use: RequiredPort, listener: ListeningSocket): boolean {
  return (
    listener.protocol === use.protocol &&
    listener.port === use.port &&
    (listener.address === "*" || use.addresses.includes(listener.address))
  );
}

export function checkRequiredPortsFree(
  env: Environment,
  node: ProbedNode,
  { listeners, root, marked, foreign }: NodeFacts,
): CheckOutcome {
  if (!listeners)
    return inconclusiveOutcome("listening ports could not be listed", `On ${node.name}: apt-get install -y iproute2`);
  const nomadRuns = listeners.some((l) => l.program === "nomad" && l.port === CLUSTER_PORTS.nomadHttp);
  const ours = marked && foreign?.length === 0;
  const uses = requiredPorts(env, node);
  const kept = [
    ...(hasExistingConsul(env, node.name) ? CONSUL_PROGRAMS : []),
    ...(env.nomad.adopt ? NOMAD_PROGRAMS : []),
  ];
  const own: string[] = [];
  const taken: { readonly use: RequiredPort; readonly listener: ListeningSocket }[] = [];
  for (const use of uses) {
    for (const listener of listeners.filter((l) => conflictsWithListener(use, l))) {
      const program = listener.program ?? "";
      const expected =
        use.programs.includes(program) && (kept.includes(program) || (ours && (!use.published || nomadRuns)));
      if (expected) own.push(`${use.port}`);
      else taken.push({ use, listener });
    }
  }
  if (taken.length > 0) {
    const seen = taken.map(
      ({ use, listener }) =>
        `${use.protocol} ${use.port} (${use.by}) is held by ${listener.program ?? "a program that only root sees"} on ${listener.address}`,
    );
    const dns = taken.some(({ use }) => use.port === CLUSTER_PORTS.dns);
    const programs = `On ${node.name}: ss -lntup 'sport = :${taken[0].use.port}', then stop and disable what listens`;
    const detail = [...new Set(seen)].join("; ");
    if (!root && taken.every(({ listener }) => listener.program === undefined))
      return inconclusiveOutcome(
        `${detail}: the listening program is unknown, and may be part of the platform`,
        `${GRANT_SUDO_FIX}, then run gvfx doctor again`,
      );
    if (foreign?.length) return failedOutcome(detail, FOREIGN_AGENT_FIX);
    return failedOutcome(
      detail,
      dns
        ? `${programs}; to bind a resolver to loopback, set DNSStubListener=yes of systemd-resolved, or listen-address=127.0.0.54 and bind-interfaces of dnsmasq`
        : programs,
    );
  }
  const free = new Set(uses.map((use) => use.port)).size - new Set(own).size;
  return passedOutcome(
    own.length === 0
      ? `all ${free} are free`
      : `${free} are free, ${[...new Set(own)].join(", ")} held by ${ours ? "the platform itself" : "the existing agents"}`,
  );
}

/**
 * Checks that the legacy processes use no port that the gateway or the jobs need on this node. Both run side by side
 * for a while, because the gateway first forwards traffic to legacy.
 * @returns undefined when legacy is not on this node
 */
export function checkLegacyPortConflicts(env: Environment, node: ProbedNode): CheckOutcome | undefined {
  const { legacy } = env;
  if (legacy.host.node !== node.name || legacy.retired) return undefined;
  const convex = parseEndpoint(legacy.convexUrl);
  const held: Readonly<Record<string, number>> = {
    ...legacy.ports,
    ...(convex.host === node.address ? { convex: convex.port } : {}),
  };
  const wanted = new Map(publishedPorts(env, node).map(([service, port]) => [port, service]));
  const both = Object.entries(held)
    .filter(([, port]) => wanted.has(port))
    .map(([name, port]) => `${port} (legacy ${name}, and the platform's ${wanted.get(port)})`);
  if (both.length === 0) return passedOutcome(`legacy listens on ${Object.values(held).join(", ")}`);
  return failedOutcome(
    `legacy and the platform both use ${both.join(", ")}`,
    `On ${node.name} give the legacy processes other ports (PORT, RL_SERVICE_PORT and the frontend's), restart them, ` +
      `and write those into legacy.ports (and legacy.convexUrl) of the environment file`,
  );
}
