/** Measures the effect of a cluster operation on users, the servers' quorum and the worker. */
import { findIngestionGaps, findIngestionOverlaps } from "../../../lab/doubles/backend/ingestion-faults";
import { CLUSTER_PORTS } from "../../../contracts/services";
import { request } from "../../../scripts/systems/http";
import { startLoadTest } from "../../../lab/commands/load/generator";
import type { LoadTestResult } from "../../../lab/commands/load/tally";
import { listLabMachines, filterNomadServers, findPublishedPortAddress } from "../../../lab/systems/machines";
import { carriedRate } from "./sustainable-rate";
import { access, apiToken, environment, lab, runsSince } from "./lab-fixture";

const API = "http://127.0.0.1:18787";
const FRONTEND = "http://127.0.0.1:23000";
const EXCHANGE = "http://127.0.0.1:18080";
/** Each service's share of all requests. Three in ten API requests are writes, which must not be repeated. */
const SHARES = { api: 0.8, frontend: 0.2 } as const;
const WRITE_SHARE = 0.3;
/** Interval for polling the servers. An agent's restart takes seconds. */
const POLL_INTERVAL_MS = 500;
/** Terraform rewrites a local state in place, so a reader may find it incomplete or empty. */
const STATE_BEING_WRITTEN = /is not a Terraform state|^foundation is not deployed$/;

export interface Measured {
  readonly seconds: number;
  readonly sent: number;
  /** Requests that failed, by method. */
  readonly failed: { readonly GET: number; readonly POST: number };
  /** Acknowledged writes that are missing. `repeated` counts writes that arrived twice. */
  readonly lost: number;
  readonly repeated: number;
  /** Fewest servers that answered at one moment, with or without a leader. Three voters need two. */
  readonly smallestQuorum: number;
  /** Longest time for which no server knew a leader: an election after the leader's restart. */
  readonly leaderlessMs: number;
  /** Number of periods in which two workers wrote. */
  readonly overlaps: number;
  /** Longest time without a row of any worker. */
  readonly longestGapMs: number;
}

/** Results of the simulated users' requests. */
export interface Users {
  readonly api: LoadTestResult;
  readonly frontend: LoadTestResult;
  /** Acknowledged writes that are missing. */
  readonly lost: number;
  /** Writes that arrived twice. */
  readonly repeated: number;
}

/**
 * Starts load through each node's gateway, 200 requests a second in total if the machine sustains that.
 * @returns a function that stops the load and returns the results
 */
export async function startUsers(): Promise<{ readonly end: () => Promise<Users> }> {
  const stop = new AbortController();
  const rate = carriedRate();
  const api = startLoadTest({
    url: API,
    rate: rate * SHARES.api,
    reads: ["/health"],
    write: { path: "/lab/echo", share: WRITE_SHARE, body: (id) => ({ id }) },
    token: await apiToken(),
    signal: stop.signal,
  });
  const frontend = startLoadTest({ url: FRONTEND, rate: rate * SHARES.frontend, reads: ["/"], signal: stop.signal });
  return {
    end: async () => {
      stop.abort();
      const [ofApi, ofFrontend] = await Promise.all([api.done, frontend.done]);
      const { ids, forgotten, duplicates } = JSON.parse(
        (await request(`${EXCHANGE}/lab/echo?prefix=${ofApi.run}`)).text,
      ) as { ids: number; forgotten: number; duplicates: unknown[] };
      // Writes that the double has evicted would be counted as lost.
      expect(forgotten).toBe(0);
      return {
        api: ofApi,
        frontend: ofFrontend,
        lost: Math.max(0, ofApi.byMethod.POST.ok - ids),
        repeated: duplicates.length,
      };
    },
  };
}

/** Runs `work` under load, and measures its effects. @param what label for the logged results */
export async function underLoad(what: string, work: () => Promise<unknown>): Promise<Measured> {
  const [stop, since, began] = [new AbortController(), new Date(), Date.now()];
  const load = await startUsers();
  const quorum = watchServers(stop.signal);
  let users: Users;
  try {
    await work();
    await new Promise((done) => setTimeout(done, 3_000));
  } finally {
    stop.abort();
    users = await load.end();
  }
  const { api, frontend, lost, repeated } = users;
  const runs = await runsSince(since);
  const measured: Measured = {
    seconds: (Date.now() - began) / 1_000,
    sent: api.sent + frontend.sent,
    failed: { GET: api.byMethod.GET.failed + frontend.failed, POST: api.byMethod.POST.failed },
    lost,
    repeated,
    ...(await quorum),
    overlaps: findIngestionOverlaps(runs).length,
    longestGapMs: Math.max(0, ...findIngestionGaps(runs, 0).map(({ ms }) => ms)),
  };
  const { failed } = measured;
  process.stderr.write(
    `${what}: ${measured.seconds.toFixed(0)} s, ${failed.GET + failed.POST} of ${measured.sent} requests failed ` +
      `(${failed.GET} reads, ${failed.POST} writes), ${measured.lost} writes lost, ${measured.repeated} repeated, ` +
      `smallest quorum ${measured.smallestQuorum} of 3, no leader for ${measured.leaderlessMs} ms at most, ` +
      `${measured.overlaps} overlaps of workers, longest gap of ingestion ${measured.longestGapMs} ms\n`,
  );
  for (const { atSeconds, method, kind, detail } of [...api.firstFailures, ...frontend.firstFailures].slice(0, 3))
    process.stderr.write(`  first failures: ${method} at ${atSeconds.toFixed(1)} s, ${kind}: ${detail}\n`);
  return measured;
}

async function watchServers(signal: AbortSignal): Promise<Pick<Measured, "smallestQuorum" | "leaderlessMs">> {
  const servers = filterNomadServers(listLabMachines(environment, lab)).map((machine) =>
    findPublishedPortAddress(machine, CLUSTER_PORTS.nomadHttp)!,
  );
  let [smallestQuorum, leaderlessMs] = [servers.length, 0];
  let led = Date.now();
  let caPem = access().nomad.caPem;
  while (!signal.aborted) {
    // Rereads the CA, which may be under rotation. If the state is being written, the next poll reads it.
    try {
      caPem = access().nomad.caPem;
    } catch (error) {
      if (!STATE_BEING_WRITTEN.test((error as Error).message)) throw error;
    }
    const ask = (path: string): Promise<number> =>
      Promise.all(
        servers.map((address) =>
          request(`https://${address}${path}`, { ca: caPem }).then(
            ({ status }) => status === 200,
            () => false,
          ),
        ),
      ).then((good) => good.filter(Boolean).length);
    // With "stale", each server responds without forwarding to the leader.
    const [up, leading] = await Promise.all([ask("/v1/status/peers?stale"), ask("/v1/agent/health?type=server")]);
    smallestQuorum = Math.min(smallestQuorum, up);
    if (leading > 0) led = Date.now();
    leaderlessMs = Math.max(leaderlessMs, Date.now() - led);
    await new Promise((done) => setTimeout(done, POLL_INTERVAL_MS));
  }
  return { smallestQuorum, leaderlessMs };
}
