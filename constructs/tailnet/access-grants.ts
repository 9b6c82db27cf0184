/**
 * The tailnet grants that the platform needs, each with its purpose. They follow least privilege by role: exact
 * protocols and ports, and no access between roles that do not communicate.
 */
import { listServicePorts } from "../../contracts/fixed-ports";
import { CLUSTER_PORTS as P, NOMAD_DYNAMIC_PORTS } from "../../contracts/services";
import type { AppNode } from "../../environments/schema";
import type { AccessGrant, TailnetEnvironment, TailnetTags } from "./policy-types";
import {
  consulAgents,
  consulApiHosts,
  consulApiPorts,
  consulServers,
  consulServersOnNodes,
  legacyHost,
  nomadClients,
  nomadServers,
  portOfUrl,
  unique,
  vaultServers,
} from "./selectors";

const tcp = (...ports: readonly (number | string)[]): string[] => unique(ports.map((port) => `tcp:${port}`));
const udp = (...ports: readonly (number | string)[]): string[] => unique(ports.map((port) => `udp:${port}`));

const DNS_PORTS = [`tcp:${P.dns}`, `udp:${P.dns}`];
/** Nomad's dynamic port range, on which allocations are published. */
const ALLOCATION_PORT_RANGE = `${NOMAD_DYNAMIC_PORTS.min}-${NOMAD_DYNAMIC_PORTS.max}`;

/** Returns whether the witness (the third Nomad server's machine) is also a Tailscale exit node. */
export function isWitnessExitNode({ egress }: Pick<TailnetEnvironment, "egress">): boolean {
  return egress?.exitNodes?.includes("witness") ?? false;
}

/**
 * The ports of the environment's `services` join the grants that also carry DNS. The merge recognizes a grant as the
 * platform's by its ports, so a separate grant would stay in the policy after its service was removed.
 */
export function accessGrants(environment: TailnetEnvironment, tags: TailnetTags): AccessGrant[] {
  return [
    ...peopleGrants(environment, tags),
    ...clusterGrants(environment, tags),
    ...appGrants(environment, tags),
    ...legacyGrants(environment, tags),
  ].filter(({ src, dst }) => src.length > 0 && dst.length > 0);
}

/** Returns the SSH ports of the Nomad servers: the app nodes and the witness. */
export function serverSshPorts({ nodes, witness }: TailnetEnvironment): number[] {
  return [...new Set([...nodes, witness].map(({ ssh }) => sshPort(ssh)))];
}

/**
 * Returns the port on which a machine's SSH server listens. A configured port on loopback is only a forwarded port, so
 * the standard port is assumed.
 */
export function sshPort({ host, port }: AppNode["ssh"]): number {
  return host === "127.0.0.1" ? P.ssh : port;
}

function peopleGrants(environment: TailnetEnvironment, tags: TailnetTags): AccessGrant[] {
  const { tailnet, ports } = environment;
  return [
    {
      src: [tailnet.userGroup],
      dst: [tags.app],
      ip: [...tcp(ports.frontend, ports.api, ...listServicePorts(environment, "users")), ...DNS_PORTS],
      purpose: "users open the app and its API, and resolve their names",
    },
    {
      src: [tailnet.operatorGroup],
      dst: nomadServers(environment),
      ip: tcp(...serverSshPorts(environment), P.nomadHttp),
      purpose: "operators deliver node bundles over SSH and use Nomad's API on every server",
    },
    {
      src: [tailnet.operatorGroup],
      dst: [tags.app],
      ip: [
        ...tcp(ports.frontend, ports.api, ports.rlService, ports.convex, ports.convexSite, ALLOCATION_PORT_RANGE),
        ...tcp(...metricsPort(environment), ...listServicePorts(environment, "operators")),
        ...DNS_PORTS,
      ],
      purpose: "operators use every service, move Convex data and read the metrics of single allocations",
    },
    {
      src: [tailnet.operatorGroup],
      dst: consulApiHosts(environment),
      ip: tcp(...consulApiPorts(environment)),
      purpose: "operators use Consul: roles, lease and cutover keys",
    },
    ...(tailnet.reviewTag
      ? [
          {
            src: [tailnet.reviewTag],
            dst: [tags.server],
            ip: tcp(P.nomadHttp),
            purpose: "plans of pull requests read Nomad",
          },
        ]
      : []),
    {
      src: [tailnet.operatorGroup],
      dst: vaultServers(environment),
      ip: tcp(P.vault),
      purpose: "operators use Vault: secrets, roles and policies",
    },
  ];
}

function clusterGrants(environment: TailnetEnvironment, tags: TailnetTags): AccessGrant[] {
  const [servers, agents, consul] = [nomadServers(environment), consulAgents(environment), consulServers(environment)];
  const verifiers = unique([...consul, ...vaultServers(environment)]);
  const who = environment.vault ? "Consul and Vault" : "Consul servers";
  const otherApiPorts = consulApiPorts(environment).filter((port) => port < P.consulHttp || port > P.consulGrpcTls);
  const gossip = [...tcp(P.consulSerfLan), ...udp(P.consulSerfLan)];
  return [
    {
      src: servers,
      dst: servers,
      ip: [...tcp(`${P.nomadHttp}-${P.nomadSerf}`), ...udp(P.nomadSerf)],
      purpose: "Nomad servers replicate, gossip and forward requests to the leader",
    },
    {
      src: nomadClients(environment),
      dst: servers,
      ip: tcp(P.nomadRpc),
      purpose: "Nomad clients heartbeat and fetch their work",
    },
    { src: agents, dst: agents, ip: gossip, purpose: "Consul agents gossip with each other" },
    {
      src: agents,
      dst: consul,
      ip: [
        ...tcp(P.consulRpc, P.consulSerfLan, `${P.consulHttp}-${P.consulGrpcTls}`, ...otherApiPorts),
        ...udp(P.consulSerfLan),
      ],
      purpose: "Consul agents reach their servers; the worker renews its lease",
    },
    { src: consul, dst: agents, ip: gossip, purpose: "Consul servers gossip with the agents" },
    // Grant traffic between the Consul servers only if one runs on a Nomad node, because the operator's existing
    // tailnet rules stop matching that node once it is tagged. Those rules still cover servers on other machines.
    ...(consulServersOnNodes(environment).length > 0
      ? [
          {
            src: consul,
            dst: consul,
            ip: [...tcp(`${P.consulRpc}-${P.consulSerfWan}`), ...udp(`${P.consulSerfLan}-${P.consulSerfWan}`)],
            purpose: "Consul servers replicate and gossip, whether their nodes are tagged yet or not",
          },
        ]
      : []),
    {
      src: [tags.app],
      dst: vaultServers(environment),
      ip: tcp(P.vault),
      purpose: "tasks read their secrets by workload identity",
    },
    {
      src: verifiers,
      dst: [tags.server],
      ip: tcp(P.nomadHttp),
      purpose: `${who} fetch the keys (JWKS) that verify workload identities`,
    },
    {
      src: verifiers,
      dst: [tags.app],
      ip: DNS_PORTS,
      purpose: `${who} resolve the health-checked name under which they fetch them`,
    },
  ];
}

function appGrants(environment: TailnetEnvironment, tags: TailnetTags): AccessGrant[] {
  const { tailnet, ports } = environment;
  const exits = [
    ...(isWitnessExitNode(environment) ? [tags.witness] : []),
    ...(tailnet.exitNodeTag ? [tailnet.exitNodeTag] : []),
  ];
  return [
    {
      src: [tags.app],
      dst: [tags.app],
      ip: [
        ...tcp(ports.frontend, ports.api, ports.rlService, ports.convex, ports.convexSite, ALLOCATION_PORT_RANGE),
        // The guardian reads Prometheus' alerts.
        ...tcp(...metricsPort(environment)),
        ...tcp(...listServicePorts(environment)),
        ...DNS_PORTS,
      ],
      purpose: "services call each other by name through the gateway, which reaches the allocations on either node",
    },
    {
      src: [tags.app],
      dst: [tags.db],
      ip: tcp(ports.postgres, ports.objectstore),
      purpose: "services keep their data in Postgres and MinIO",
    },
    ...(exits.length > 0
      ? [
          {
            src: [tags.app],
            dst: ["autogroup:internet"],
            // Not restricted to HTTPS: a node that uses an exit node sends all traffic through it, including DNS, time
            // synchronization and image pulls.
            ip: ["*"],
            via: exits,
            purpose: "the worker and the API reach the exchange from an exit node's address",
          },
        ]
      : []),
  ];
}

/** Returns the metrics page's port as a list, which is empty if metrics are disabled. */
export const metricsPort = ({ metrics }: TailnetEnvironment): number[] => (metrics ? [metrics.port] : []);

/** Returns the ports of the app's processes on the pre-Nomad (legacy) host, grouped by who must reach them. */
export function legacyPorts({ legacy }: TailnetEnvironment): {
  readonly gateway: readonly number[];
  /** Granted to no user, who reaches them through the gateway. A rule of the operator may open them. */
  readonly users: readonly number[];
  readonly operators: readonly number[];
} {
  const { frontend, api, rlService } = legacy.ports;
  const convex = new URL(legacy.convexUrl);
  const gateway = [frontend, api, rlService];
  return {
    gateway,
    users: [frontend, api],
    operators: [...gateway, ...(convex.hostname === legacy.host.tailnetAddress ? [portOfUrl(convex)] : [])],
  };
}

/**
 * Returns the tailnet grants that are needed only until the pre-Nomad (legacy) host is retired. Users get none:
 * legacy's own ports check neither `Origin` nor a halt, so any page in a user's browser could trade through them.
 */
function legacyGrants(environment: TailnetEnvironment, tags: TailnetTags): AccessGrant[] {
  const { legacy, tailnet, ports, dataMove } = environment;
  if (legacy.retired) return [];
  const own = legacyPorts(environment);
  if (legacy.host.node !== undefined) {
    return [
      {
        src: [tags.app],
        dst: [tags.app],
        ip: tcp(...own.gateway),
        purpose: "the gateway on either node reaches the legacy processes until traffic is switched",
      },
      {
        src: [tailnet.operatorGroup],
        dst: [tags.app],
        ip: tcp(...own.operators),
        purpose: "operators watch the legacy processes and export their data",
      },
    ];
  }
  return [
    {
      src: [tags.app],
      dst: legacyHost(environment),
      ip: tcp(...own.gateway),
      purpose: "the gateway reaches the legacy processes until traffic is switched",
    },
    {
      src: [tailnet.operatorGroup],
      dst: legacyHost(environment),
      ip: tcp(sshPort(legacy.host.ssh), ...own.operators),
      purpose: "operators start and stop the legacy processes and export their data",
    },
    {
      src: legacyHost(environment),
      dst: [tags.app],
      ip: [...tcp(ports.convex, ports.convexSite), ...DNS_PORTS],
      purpose: "the legacy processes use the moved Convex, by its name",
    },
    ...(dataMove.timescale
      ? [
          {
            src: legacyHost(environment),
            dst: [tags.db],
            ip: tcp(ports.postgres),
            purpose: "the legacy host copies its Postgres into the platform's, and uses it from then on",
          },
        ]
      : []),
    {
      src: legacyHost(environment),
      dst: consulApiHosts(environment),
      ip: tcp(...consulApiPorts(environment)),
      purpose: "the legacy worker holds the lease while legacy is its owner",
    },
  ];
}
