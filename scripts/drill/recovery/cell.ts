/** One cell of the recovery drill: a part is taken away and comes back, and all must run again without an operator. */
import { Duration } from "../../../contracts/units";
import type { LoadResult } from "../../lab/load/tally";
import { measurePaging, type Paging, type Received } from "./paging";
import type { RecoveryCell } from "./table";

export interface RecoveryLook {
  /** What is not well, for people. */
  readonly problems: readonly string[];
  /** Jobs that have fewer healthy copies than they should. */
  readonly away: readonly string[];
}

/** What the drill needs of a lab. */
export interface RecoveryScene {
  readonly look: () => Promise<RecoveryLook>;
  /** Begins the operation that the fault interrupts. @returns the function that ends it */
  readonly begin: (moment: RecoveryCell["moment"]) => Promise<() => Promise<void>>;
  readonly takeAway: (fault: RecoveryCell["fault"]) => Promise<void>;
  readonly bringBack: (fault: RecoveryCell["fault"]) => Promise<void>;
  readonly traffic: (signal: AbortSignal) => Promise<readonly LoadResult[]>;
  /** Milliseconds for which two workers with the lease ran since then, and for which none did. */
  readonly workers: (since: number) => Promise<{ readonly twoMs: number; readonly noneMs: number }>;
  /** The longest time, in milliseconds, for which no gateway served the API until `signal` aborted. */
  readonly notServing: (signal: AbortSignal) => Promise<number>;
  /** What the alert receiver has on record. */
  readonly received: () => Promise<Received>;
  readonly deadManInterval: Duration;
  /** Of the receiver's clock: milliseconds since 1970. */
  readonly wallNow: () => number;
  /** Of the workers' clock. */
  readonly now: () => number;
  readonly wait: (time: Duration) => Promise<void>;
  readonly say: (line: string) => void;
}

export interface RecoveryResult extends Paging {
  readonly fault: string;
  readonly moment: string;
  readonly lastsSeconds: number;
  /** From the fault's end until all was well; null when it was not within `NEEDS_A_HAND`. */
  readonly wellAfterSeconds: number | null;
  /** Jobs that were not whole after the fault's end, and for how long. */
  readonly away: Readonly<Record<string, number>>;
  readonly twoWorkersMs: number;
  readonly noWorkerMs: number;
  readonly notServingMs: number;
  readonly requests: { readonly sent: number; readonly failed: number };
  /** What was not well when the time was up. */
  readonly problems: readonly string[];
}

/** What the platform promises. */
export const WELL_WITHIN = Duration.minutes(2);
/** Whatever stops trading or serving for this long must have paged by then. */
export const PAGE_WITHIN = Duration.seconds(60);
/** The guardian resolves after a few healthy rounds. One that was restarted since it paged may never do so. */
const RESOLVES_WITHIN = Duration.seconds(40);
/** A job that is not back by then needs an operator. */
export const NEEDS_A_HAND = Duration.minutes(5);
/** A job that is about to fail does so within the interval of its check. */
const STAYS_WELL = Duration.seconds(6);
const LOOK_EVERY = Duration.seconds(1);

/** @throws Error when the lab is not well before the fault: the result would prove nothing */
export async function runCell(cell: RecoveryCell, scene: RecoveryScene): Promise<RecoveryResult> {
  const { fault, moment, lasts, atMost = lasts } = cell;
  const before = await untilWell(scene, scene.now());
  if (before.wellAt === undefined)
    throw new Error(
      `the lab is unhealthy, so a fault would show nothing: ${before.problems.join("; ")}.\nFix: see what is wrong: npm run gvfx -- lab status`,
    );
  // Without a heartbeat to count from, a withheld one could not be seen.
  await waitUntil(
    scene,
    scene.deadManInterval.milliseconds,
    async () => (await readPaging(scene, scene.wallNow())).longestHeartbeatGapSeconds !== null,
  );
  const stop = new AbortController();
  const traffic = scene.traffic(stop.signal);
  const notServing = scene.notServing(stop.signal);
  const began = scene.now();
  let end = async (): Promise<void> => undefined;
  let after: Awaited<ReturnType<typeof untilWell>>;
  let backAt: number;
  let faultAt: number;
  let extendedMs: number;
  // The operation needs Nomad's API or the container engine on an app node, and these faults may take those down.
  const momentFirst = fault.stopsNomad || fault.at.some((target) => typeof target !== "string");
  try {
    try {
      if (momentFirst) end = await scene.begin(moment);
      faultAt = scene.wallNow();
      await scene.takeAway(fault);
      if (!momentFirst) end = await scene.begin(moment);
      await scene.wait(lasts);
      extendedMs = await waitUntil(
        scene,
        atMost.milliseconds - lasts.milliseconds,
        async () => (await readPaging(scene, faultAt)).page !== null,
      );
    } finally {
      await scene.bringBack(fault);
      backAt = scene.now();
      await end();
    }
    after = await untilWell(scene, backAt);
  } finally {
    stop.abort();
  }
  // An outage that is still open would swallow the next cell's page.
  await waitUntil(scene, RESOLVES_WITHIN.milliseconds, async () => !(await readPaging(scene, faultAt)).unresolved);
  const { unresolved: _unresolved, ...paging } = await readPaging(scene, faultAt);
  const loads = await traffic;
  const sum = (of: (load: LoadResult) => number): number => loads.reduce((all, load) => all + of(load), 0);
  const { twoMs, noneMs } = await scene.workers(began);
  return {
    fault: fault.id,
    moment: moment.id,
    lastsSeconds: lasts.seconds + Math.round(extendedMs / 1_000),
    wellAfterSeconds: after.wellAt === undefined ? null : Math.round((after.wellAt - backAt) / 1_000),
    away: after.away,
    twoWorkersMs: twoMs,
    noWorkerMs: noneMs,
    requests: { sent: sum(({ sent }) => sent), failed: sum(({ failed }) => failed) },
    problems: after.problems,
    notServingMs: await notServing,
    ...paging,
  };
}

async function readPaging(scene: RecoveryScene, from: number): Promise<ReturnType<typeof measurePaging>> {
  return measurePaging(await scene.received(), from, scene.wallNow(), scene.deadManInterval);
}

/** @returns the milliseconds waited */
async function waitUntil(
  { now, wait }: RecoveryScene,
  atMostMs: number,
  done: () => Promise<boolean>,
): Promise<number> {
  const from = now();
  while (now() - from < atMostMs && !(await done())) await wait(LOOK_EVERY);
  return now() - from;
}

/** Waits until all has stayed well. @returns since when it is */
async function untilWell(
  { look, now, wait }: RecoveryScene,
  from: number,
): Promise<{
  readonly wellAt: number | undefined;
  readonly away: Readonly<Record<string, number>>;
  readonly problems: readonly string[];
}> {
  const away: Record<string, number> = {};
  let since: number | undefined;
  let problems: readonly string[] = [];
  while (now() - from <= NEEDS_A_HAND.milliseconds) {
    const seen = await look();
    const at = now();
    for (const job of seen.away) away[job] = Math.round((at - from) / 1_000);
    problems = seen.problems;
    since = problems.length === 0 ? (since ?? at) : undefined;
    if (since !== undefined && at - since >= STAYS_WELL.milliseconds) return { wellAt: since, away, problems };
    await wait(LOOK_EVERY);
  }
  return { wellAt: undefined, away, problems };
}

/** Trading or serving was stopped for a minute, with neither a page in that time nor a withheld heartbeat. */
export function wasSilent({ noWorkerMs, notServingMs, page, heartbeatWithheld }: RecoveryResult): boolean {
  const paged = page !== null && page.afterSeconds <= PAGE_WITHIN.seconds;
  return Math.max(noWorkerMs, notServingMs) >= PAGE_WITHIN.milliseconds && !paged && !heartbeatWithheld;
}

export function recovered({ wellAfterSeconds, twoWorkersMs }: RecoveryResult): boolean {
  return wellAfterSeconds !== null && wellAfterSeconds <= WELL_WITHIN.seconds && twoWorkersMs === 0;
}
