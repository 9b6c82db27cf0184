/**
 * Queries the health of Consul, Vault, Nomad, the gateways and the worker concurrently. A failed query is recorded in
 * the result instead of thrown.
 */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { MissingCredential } from "../../systems/credentials";
import type { ConsulClient } from "../../systems/consul/client";
import { request } from "../../systems/http";
import type { NomadClient } from "../../systems/nomad/client";
import type { VaultClient } from "../../systems/vault";
import { assessLease, type Commands } from "../../worker/assess";
import { readLease, type SeeUnleased } from "../../worker/read-lease";
import type { LeaseSources } from "../../worker/sources";
import type { JobSeen, PlatformSeen, Seen } from "./report";

/** Timeout for a request through a gateway, which itself waits 5 s for a free backend. */
const GATEWAY_ANSWERS = Duration.seconds(6);

/** The clients to query. Each factory may throw {@link MissingCredential}. */
export interface PlatformSources {
  readonly nomad: () => NomadClient;
  /** Returns clients for the Consul servers, any one of which can provide the status. */
  readonly consul: () => readonly ConsulClient[];
  /** Absent in an environment without Vault. */
  readonly vault?: () => VaultClient;
  readonly lease: () => LeaseSources;
  /** Detects workers that run without the lease. */
  readonly unleased: SeeUnleased;
  /** The API's address through each node's gateway, or why there is none. */
  readonly gateways: readonly ({ readonly node: string } & ({ readonly url: string } | { readonly problem: string }))[];
  readonly expected: PlatformSeen["expected"];
  readonly leaseCommands: Commands;
}

export async function lookAtPlatform(sources: PlatformSources): Promise<PlatformSeen> {
  const { vault: openVault } = sources;
  const [nomad, consul, vault, gateways, lease] = await Promise.all([
    seen(() => nomadState(sources.nomad(), sources.expected.jobs)),
    consulSeen(sources.consul),
    openVault && seen(async () => openVault().health()),
    Promise.all(sources.gateways.map(gatewaySeen)),
    seen(async () => assessLease(await readLease(sources.lease(), sources.unleased), sources.leaseCommands)),
  ]);
  return { nomad, consul, ...(vault && { vault }), gateways, lease, expected: sources.expected };
}

export async function seen<T>(ask: () => Promise<T>): Promise<Seen<T>> {
  try {
    return { value: await ask() };
  } catch (error) {
    if (error instanceof MissingCredential) return { error: error.message, unasked: true };
    return { error: error instanceof z.ZodError ? "unexpected response" : (error as Error).message };
  }
}

async function gatewaySeen(gateway: PlatformSources["gateways"][number]): Promise<PlatformSeen["gateways"][number]> {
  const { node } = gateway;
  if ("problem" in gateway) return gateway;
  const answer = await seen(() => request(`${gateway.url}/health`, { responseTimeout: GATEWAY_ANSWERS }));
  if ("error" in answer) return { node, problem: answer.error };
  return { node, problem: answer.value.status === 200 ? undefined : `GET /health returned ${answer.value.status}` };
}

type Known<T> = T extends { readonly value: infer V } ? V : never;

async function nomadState(client: NomadClient, expected: readonly string[]): Promise<Known<PlatformSeen["nomad"]>> {
  const [servers, nodes, ids, allocations] = await Promise.all([
    client.servers(),
    client.nodes(),
    client.jobIds(),
    client.allocations(),
  ]);
  const wanted = [...new Set([...expected, ...ids])];
  const jobs = await Promise.all(
    wanted.map(async (id): Promise<JobSeen> => ({
      id,
      job: ids.includes(id) ? await client.job(id) : undefined,
      allocations: allocations.filter(({ jobId }) => jobId === id),
    })),
  );
  return { servers, nodes, jobs };
}

/** Returns Consul's state from the first server that reports a leader, or else from the last one that responded. */
async function consulSeen(servers: PlatformSources["consul"]): Promise<PlatformSeen["consul"]> {
  const doors = await seen(async () => servers());
  if ("error" in doors) return doors;
  let last: PlatformSeen["consul"] = { error: "no server is reachable from this machine" };
  for (const server of doors.value) {
    const answer = await seen(() => consulState(server));
    if ("value" in answer || !("value" in last)) last = answer;
    if ("value" in answer && answer.value.leader) return answer;
  }
  return last;
}

async function consulState(client: ConsulClient): Promise<Known<PlatformSeen["consul"]>> {
  const { leader } = await client.leader();
  if (!leader) return { leader, servers: [], failingAllocations: new Set() };
  const [servers, failing] = await Promise.all([client.servers(), client.failingAllocations()]);
  return { leader, servers, failingAllocations: failing };
}
