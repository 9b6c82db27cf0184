/**
 * Queries the health of Consul, Vault, Nomad, the gateways and the worker concurrently. A failed query is recorded in
 * the result instead of thrown.
 */
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import { findVersionSkew } from "../../../runtime/shared/version-skew";
import { MissingCredential } from "../../systems/credentials";
import type { ConsulClient } from "../../systems/consul/client";
import { request } from "../../systems/http";
import type { NomadClient } from "../../systems/nomad/client";
import type { VaultClient } from "../../systems/vault";
import { assessLease, type LeaseCommandHints } from "../../worker/assess";
import { readLease, type WorkersWithoutLeaseLister } from "../../worker/read-lease";
import type { LeaseStateApi } from "../../worker/sources";
import type { ObservedJob, ObservedPlatform, QueryResult } from "./report";

/** Timeout for a request through a node's gateway (HAProxy), which itself waits up to 5 s for a free backend. */
const GATEWAY_TIMEOUT = Duration.seconds(6);

/** The clients to query. Each factory may throw {@link MissingCredential}. */
export interface PlatformStatusClients {
  readonly nomad: () => NomadClient;
  /** Returns clients for the Consul servers, any one of which can provide the status. */
  readonly consul: () => readonly ConsulClient[];
  /** Returns the Vault client. Absent in an environment without Vault. */
  readonly vault?: () => VaultClient;
  readonly lease: () => LeaseStateApi;
  /** Detects trading workers that run without holding the worker lease (a Consul lock). */
  readonly unleased: WorkersWithoutLeaseLister;
  /** The API's address through each node's gateway, or why there is none. */
  readonly gateways: readonly ({ readonly node: string } & ({ readonly url: string } | { readonly problem: string }))[];
  readonly expected: ObservedPlatform["expected"];
  readonly leaseCommands: LeaseCommandHints;
}

export async function observePlatform(sources: PlatformStatusClients): Promise<ObservedPlatform> {
  const { vault: openVault } = sources;
  const [nomad, consul, vault, gateways, lease] = await Promise.all([
    tryQuery(() => readNomadState(sources.nomad(), sources.expected.jobs)),
    queryConsulServers(sources.consul),
    openVault && tryQuery(async () => openVault().health()),
    Promise.all(sources.gateways.map(probeGateway)),
    tryQuery(async () => assessLease(await readLease(sources.lease(), sources.unleased), sources.leaseCommands)),
  ]);
  return { nomad, consul, ...(vault && { vault }), gateways, lease, expected: sources.expected };
}

export async function tryQuery<T>(query: () => Promise<T>): Promise<QueryResult<T>> {
  try {
    return { value: await query() };
  } catch (error) {
    if (error instanceof MissingCredential) return { error: error.message, unchecked: true };
    if (error instanceof ProblemError) return { error: error.message, errorId: error.id };
    return { error: error instanceof z.ZodError ? "unexpected response" : (error as Error).message };
  }
}

async function probeGateway(
  gateway: PlatformStatusClients["gateways"][number],
): Promise<ObservedPlatform["gateways"][number]> {
  const { node } = gateway;
  if ("problem" in gateway) return gateway;
  const answer = await tryQuery(() => request(`${gateway.url}/health`, { responseTimeout: GATEWAY_TIMEOUT }));
  if ("error" in answer) return { node, problem: answer.error };
  return { node, problem: answer.value.status === 200 ? undefined : `GET /health returned ${answer.value.status}` };
}

type QueryValue<T> = T extends { readonly value: infer V } ? V : never;

async function readNomadState(
  client: NomadClient,
  expected: readonly string[],
): Promise<QueryValue<ObservedPlatform["nomad"]>> {
  const [servers, nodes, ids, allocations] = await Promise.all([
    client.servers(),
    client.nodes(),
    client.jobIds(),
    client.allocations(),
  ]);
  const wanted = [...new Set([...expected, ...ids])];
  const jobs = await Promise.all(
    wanted.map(async (id): Promise<ObservedJob> => {
      const job = ids.includes(id) ? await client.job(id) : undefined;
      const own = allocations.filter(({ jobId }) => jobId === id);
      // Spare a healthy platform the further requests.
      const isOutdated =
        job?.type === "system" &&
        !job.stopped &&
        own.some((it) => it.status === "running" && it.version !== job.version);
      const versionSkew = isOutdated && findVersionSkew(await client.rollout(id), Date.now());
      return { id, job, allocations: own, ...(versionSkew && { versionSkew }) };
    }),
  );
  return { servers, nodes, jobs };
}

/** Returns Consul's state from the first server that reports a leader, or else from the last one that responded. */
async function queryConsulServers(servers: PlatformStatusClients["consul"]): Promise<ObservedPlatform["consul"]> {
  const clients = await tryQuery(async () => servers());
  if ("error" in clients) return clients;
  let last: ObservedPlatform["consul"] = { error: "no server is reachable from this machine" };
  for (const server of clients.value) {
    const answer = await tryQuery(() => readConsulState(server));
    if ("value" in answer || !("value" in last)) last = answer;
    if ("value" in answer && answer.value.leader) return answer;
  }
  return last;
}

async function readConsulState(client: ConsulClient): Promise<QueryValue<ObservedPlatform["consul"]>> {
  const { leader } = await client.leader();
  if (!leader) return { leader, servers: [], failingAllocations: new Set() };
  const [servers, failing] = await Promise.all([client.servers(), client.failingAllocations()]);
  return { leader, servers, failingAllocations: failing };
}
