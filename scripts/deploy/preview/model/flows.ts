/** Derives the network flows from the job specifications, so that the topology diagram always matches them. */
import { BROWSER_POLICY_ENV_VARIABLE } from "../../../../contracts/hosts";
import { secretPathsFor, buildSecretCatalog } from "../../../../contracts/secrets";
import { CLUSTER_PORTS, JOBS, type JobName } from "../../../../contracts/services";
import { GUARD_CONFIG_PATH } from "../../../../constructs/jobs/guard-proxy";
import type { JobSpec } from "../../../../constructs/nomad/spec";
import { hasTailnet, tailnetPolicy } from "../../../../constructs/tailnet/policy";
import { tailnetTags } from "../../../../constructs/tailnet/tags";
import { consulServers, legacyHost, vaultServers } from "../../../../constructs/tailnet/selectors";
import type { Environment } from "../../../../environments/schema";
import { pluralize } from "../../../command/format";
import { groupBy } from "../../../command/collections";

type FlowParticipantKind = "people" | "job" | "cluster" | "outside";

/** A caller or callee in the topology: a group of people, a job, the Nomad cluster, or an external system. */
export interface NetworkFlowEndpoint {
  readonly id: string;
  readonly kind: FlowParticipantKind;
  readonly label: string;
  readonly detail: string;
}

export interface NetworkFlow {
  readonly from: string;
  readonly to: string;
  /** Destination ports or port ranges. Empty if Nomad assigns the port. */
  readonly ports: readonly string[];
  /** Short label for the network flow, such as "with its exchange keys" for a job that calls an exchange. */
  readonly what: string;
}

/** Ids of the topology's callers and callees that are not jobs. */
const NON_JOB_PARTICIPANT_IDS = {
  users: "users",
  operators: "operators",
  nomad: "nomad",
  consul: "consul",
  vault: "vault",
  exchanges: "exchanges",
  legacy: "legacy",
} as const;

/** Returns the callers and callees that are not jobs, in drawing order. */
export function listNonJobNetworkEndpoints(env: Environment): NetworkFlowEndpoint[] {
  const { tailnet, legacy } = env;
  // Count Nomad's Raft voters: the app nodes, plus the witness (a server that runs no jobs).
  const voters = env.nodes.length + 1;
  const consulOnNodes = env.consul.servers.every((server) =>
    [...env.nodes, env.witness].some(({ tailnetAddress }) => tailnetAddress === server),
  );
  const existing = (servers: number): string => pluralize(servers, "existing server");
  return [
    ...(tailnet.enabled
      ? [
          { id: NON_JOB_PARTICIPANT_IDS.users, kind: "people" as const, label: "Users", detail: tailnet.userGroup },
          {
            id: NON_JOB_PARTICIPANT_IDS.operators,
            kind: "people" as const,
            label: "Operators",
            detail: tailnet.operatorGroup,
          },
        ]
      : []),
    {
      id: NON_JOB_PARTICIPANT_IDS.nomad,
      kind: "cluster",
      label: "Nomad servers",
      detail: `quorum ${Math.floor(voters / 2) + 1} of ${voters}`,
    },
    {
      id: NON_JOB_PARTICIPANT_IDS.consul,
      kind: "outside",
      label: "Consul",
      detail: consulOnNodes
        ? `${pluralize(env.consul.servers.length, "server")} on the nodes`
        : existing(env.consul.servers.length),
    },
    ...(env.vault
      ? [
          {
            id: NON_JOB_PARTICIPANT_IDS.vault,
            kind: "outside" as const,
            label: "Vault",
            detail: existing(env.vault.servers.length),
          },
        ]
      : []),
    {
      id: NON_JOB_PARTICIPANT_IDS.exchanges,
      kind: "outside",
      label: "Exchanges",
      detail: tailnet.enabled && tailnet.exitNodeTag ? `via ${tailnet.exitNodeTag}` : "direct from the nodes",
    },
    ...(legacy.retired
      ? []
      : [
          {
            id: NON_JOB_PARTICIPANT_IDS.legacy,
            kind: "outside" as const,
            label: "Legacy processes",
            detail: legacy.host.node === undefined ? legacy.host.tailnetAddress : `on ${legacy.host.node}`,
          },
        ]),
  ];
}

/** Returns all network flows, merged into one per caller and callee. */
export function deriveNetworkFlows(env: Environment, specs: readonly JobSpec[]): NetworkFlow[] {
  const all = [...userAndOperatorFlows(env, specs), ...specs.flatMap((spec) => jobFlows(env, spec, specs))];
  return [...groupBy(all, ({ from, to }) => `${from} ${to}`).values()].map((pair) => pair.reduce(mergeFlows));
}

function mergeFlows(known: NetworkFlow, flow: NetworkFlow): NetworkFlow {
  return {
    ...known,
    ports: [...new Set([...known.ports, ...flow.ports])],
    what: known.what === flow.what ? known.what : `${known.what}; ${flow.what}`,
  };
}

/**
 * Infers a job's outgoing network flows from its secrets, its workload identities, and the addresses in its
 * configuration: Consul service names (`host:port`, or libpq's `host port=`) and the legacy host's address.
 */
function jobFlows(env: Environment, spec: JobSpec, specs: readonly JobSpec[]): NetworkFlow[] {
  const text = spec.group.tasks
    .flatMap(({ env: variables = {}, templates = [] }) => [
      // A browser policy names the pages that may call the task, not servers that the task calls.
      ...Object.entries(variables).flatMap(([name, value]) => (name === BROWSER_POLICY_ENV_VARIABLE ? [] : [value])),
      ...templates.flatMap(({ destination, data }) => (destination === GUARD_CONFIG_PATH ? [] : [data])),
    ])
    .join("\n");
  const from = spec.id;
  const found: NetworkFlow[] = [];
  const domain = env.consul.domain.replace(/\./g, "\\.");
  for (const [, , name, port] of text.matchAll(
    new RegExp(`(^|[^a-z0-9-])_?(gvfx-[a-z0-9-]+)(?:\\._tcp)?\\.service\\.${domain}(?:(?::| port=)(\\d+))?`, "gm"),
  )) {
    const target = specs.find((other) => other.group.services.some((service) => service.name === name));
    if (!target || target.id === from) continue;
    found.push({ from, to: target.id, ports: port ? [port] : [], what: `as ${name}` });
  }
  for (const [, port] of text.matchAll(
    new RegExp(`\\b${env.legacy.host.tailnetAddress.replace(/\./g, "\\.")}:(\\d+)`, "g"),
  )) {
    if (!env.legacy.retired)
      found.push({ from, to: NON_JOB_PARTICIPANT_IDS.legacy, ports: [port], what: "until traffic is switched" });
  }
  return [...found, ...flowsImpliedBySecrets(env, from, specs), ...clusterFlows(env, spec)];
}

/** Infers a job's flows to Postgres and the exchanges from the secrets that it may read. */
function flowsImpliedBySecrets(env: Environment, from: JobName, specs: readonly JobSpec[]): NetworkFlow[] {
  const reads = (field: string): boolean =>
    buildSecretCatalog(env).some((secret) => secret.field === field && secret.readers.includes(from));
  return [
    ...(reads("TIMESCALE_URL") && specs.some((spec) => spec.id === JOBS.postgres)
      ? [{ from, to: JOBS.postgres, ports: [String(env.ports.postgres)], what: "via the secret TIMESCALE_URL" }]
      : []),
    ...(reads("BINGX_API_KEY")
      ? [{ from, to: NON_JOB_PARTICIPANT_IDS.exchanges, ports: ["443"], what: "with its exchange keys" }]
      : []),
  ];
}

function clusterFlows(env: Environment, { id, group: { tasks } }: JobSpec): NetworkFlow[] {
  return [
    ...(tasks.some((task) => task.vaultRole)
      ? [
          {
            from: id,
            to: NON_JOB_PARTICIPANT_IDS.vault,
            ports: [String(CLUSTER_PORTS.vault)],
            what: "reads its secrets with its workload identity",
          },
        ]
      : []),
    ...(!env.vault && secretPathsFor(id, buildSecretCatalog(env)).length > 0
      ? [
          {
            from: id,
            to: NON_JOB_PARTICIPANT_IDS.nomad,
            ports: [],
            what: "reads its secrets with its workload identity",
          },
        ]
      : []),
    ...(tasks.some((task) => task.readsConsul)
      ? [{ from: id, to: NON_JOB_PARTICIPANT_IDS.consul, ports: [], what: "reads Consul through its node's agent" }]
      : []),
  ];
}

/**
 * Returns the flows that the tailnet policy grants to users and operators, by matching each granted port to the service
 * that listens on it.
 */
function userAndOperatorFlows(env: Environment, specs: readonly JobSpec[]): NetworkFlow[] {
  if (!hasTailnet(env)) return [];
  const { tailnet, legacy } = env;
  const tags = tailnetTags(env);
  const listeners = [
    ...specs.map((spec) => ({
      to: spec.id as string,
      tags: [tags.app, tags.db],
      ports: spec.group.ports.flatMap((p) => (p.static === undefined ? [] : [Number(p.static)])),
    })),
    { to: NON_JOB_PARTICIPANT_IDS.nomad, tags: [tags.server], ports: [CLUSTER_PORTS.nomadHttp] },
    {
      to: NON_JOB_PARTICIPANT_IDS.consul,
      tags: consulServers(env),
      ports: [CLUSTER_PORTS.consulHttp, CLUSTER_PORTS.consulHttps],
    },
    ...(env.vault
      ? [{ to: NON_JOB_PARTICIPANT_IDS.vault, tags: vaultServers(env), ports: [CLUSTER_PORTS.vault] }]
      : []),
    ...(legacy.retired
      ? []
      : [{ to: NON_JOB_PARTICIPANT_IDS.legacy, tags: legacyHost(env), ports: [...Object.values(legacy.ports)] }]),
  ];
  const people = [
    { id: NON_JOB_PARTICIPANT_IDS.users, group: tailnet.userGroup },
    { id: NON_JOB_PARTICIPANT_IDS.operators, group: tailnet.operatorGroup },
  ];
  const { grants } = tailnetPolicy(env);
  return people.flatMap(({ id, group }) =>
    listeners.flatMap((listener) => {
      const granted = grants
        .filter((grant) => grant.src.includes(group) && grant.dst.some((dst) => listener.tags.includes(dst)))
        .flatMap((grant) => grant.ip);
      const ports = listener.ports.filter((port) => granted.includes(`tcp:${port}`)).map(String);
      return ports.length ? [{ from: id, to: listener.to, ports, what: "granted by the tailnet policy" }] : [];
    }),
  );
}
