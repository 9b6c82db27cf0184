/** What acceptance needs of a side: addresses, token, and the data that the side has written. */
import { setTimeout as pause } from "node:timers/promises";
import { JOBS } from "../../../contracts/services";
import { kvPaths } from "../../../contracts/kv";
import { allPairs } from "../../../contracts/markets";
import { Duration } from "../../../contracts/units";
import { apiAddresses, apiToken, backfillAccess } from "../../data/backfill/backfill-access";
import { consulKeys } from "../../migration/data-move/world/keys";
import { unleasedWorkers } from "../../migration/data-move/world/legacy";
import { atHand, type Door } from "../../systems/door";
import { helpOf } from "../../systems/doors";
import { ofSide } from "../../systems/reach";
import { assessLease } from "../../worker/assess";
import { leaseAccess, leaseCommands } from "../../worker/lease-access";
import { lookAtLease } from "../../worker/look";
import type { Side } from "../../worker/sources";
import type { SectionsExpected, SectionsOptions } from "./sections";
import type { SmokeOptions } from "./smoke";

/** The worker flushes its stream every second (BINGX_WS_FLUSH_INTERVAL_MS of the contract), and polls what it does not stream once a minute. */
const APART = Duration.seconds(15);

/** @throws Error when the lab is not up, or a credential is missing */
export async function smokeOptions(door: Door, side: Side, signal?: AbortSignal): Promise<SmokeOptions> {
  const { env } = door;
  const [convex, token] = await Promise.all([convexOf(door, side), apiToken(door, side)]);
  const { data } = backfillAccess(door, convex, signal);
  const lease = async () =>
    assessLease(await lookAtLease(leaseAccess(door).sources, () => unleasedWorkers(door)), leaseCommands(env));
  return {
    side,
    apis: apiAddresses(door, side),
    frontends: frontendAddresses(door, side),
    rlServices: rlAddresses(door, side),
    token,
    pairs: env.markets.bingxOverride ?? allPairs(env.markets),
    data,
    maxSilence: env.coverage.maxSilence,
    interval: env.coverage.intervals[0],
    apart: APART,
    workerRuns: async () => {
      const { verdict } = await lease();
      // Legacy's own worker writes into this Convex once the data has moved.
      return verdict === "held" || (verdict === "unleased" && (await convexOf(door, "legacy")) === convex);
    },
    ...(atHand(() => leaseAccess(door)) && {
      twoWorkers: async () => {
        const { verdict, runs } = await lease();
        return verdict === "two" ? runs : undefined;
      },
    }),
    ...(env.egress &&
      side === "nomad" &&
      atHand(() => leaseAccess(door)) && {
        publicAddress: async () => {
          const { workers } = await lookAtLease(leaseAccess(door).sources);
          if ("problem" in workers) throw new Error(workers.problem);
          const runs = workers.flatMap((worker) => ("state" in worker ? [worker.state] : []));
          return runs.find(({ childPid }) => childPid !== null)?.publicAddress;
        },
      }),
    wait: async (time, ended) => {
      await pause(time.milliseconds, undefined, { signal: ended });
    },
    commands: {
      why: helpOf(env).status,
      log: side === "nomad" ? helpOf(env).log(JOBS.worker) : "on the legacy host",
      lease: leaseCommands(env).status,
    },
  };
}

/** Whose Convex a side writes into. After the data move legacy uses the platform's, as the move's evidence says; legacy's own is assumed when that cannot be read. */
async function convexOf(door: Door, side: Side): Promise<Side> {
  if (side === "nomad") return side;
  const moved = async (): Promise<boolean> => {
    const { addresses, token, transport } = door.consul();
    const keys = consulKeys(addresses, token, kvPaths(door.env.nomad.namespace), transport);
    return (await keys.evidence()).verdict === "pass";
  };
  return (await moved().catch(() => false)) ? "nomad" : side;
}

/** @throws Error when the lab is not up, or a credential is missing */
export async function sectionsOptions(door: Door, expected: SectionsExpected): Promise<SectionsOptions> {
  return {
    expected,
    frontends: frontendAddresses(door, "nomad"),
    apis: apiAddresses(door, "nomad"),
    token: await apiToken(door, "nomad"),
    catalog: door.env.markets,
    ingested: door.env.markets.bingxOverride,
    interval: door.env.coverage.intervals[0],
  };
}

/** Where a side's frontend may be asked: for Nomad the gateway of either app node. @throws Error when a lab publishes none */
export function frontendAddresses(door: Door, side: Side): string[] {
  const { env } = door;
  return ofSide(door, side, { what: "the frontend", nomad: env.ports.frontend, legacy: env.legacy.ports.frontend });
}

/** Likewise the RL service. */
export function rlAddresses(door: Door, side: Side): string[] {
  const { env } = door;
  return ofSide(door, side, {
    what: "the RL service",
    nomad: env.ports.rlService,
    legacy: env.legacy.ports.rlService,
  });
}
