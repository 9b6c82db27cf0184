/** Measures for how long no gateway serves the API. */
import { setTimeout as pause } from "node:timers/promises";
import { Duration } from "../../../contracts/units";
import { request } from "../../../scripts/systems/http";

/** The route to probe. Unlike most of the app's routes, it fails when the data store does. */
const PROBE_PATH = "/data-sources/status";
/** Interval between API probes: short enough to tell whether an outage lasted a minute. */
const PROBE_INTERVAL = Duration.seconds(2);
/** Probe timeout. It allows for a gateway's retry on another replica after two seconds. */
const PROBE_TIMEOUT = Duration.seconds(5);

/** Probes until `signal` aborts. @returns the longest time in which every probe failed, in milliseconds */
export async function measureApiDowntime(
  gateways: readonly string[],
  token: string,
  signal: AbortSignal,
  { now, wait } = { now: (): number => performance.now(), wait: (ms: number): Promise<void> => pause(ms) },
): Promise<number> {
  const probe = async (gateway: string): Promise<void> => {
    const headers = { authorization: `Bearer ${token}` };
    const { status } = await request(gateway + PROBE_PATH, { headers, responseTimeout: PROBE_TIMEOUT });
    if (status !== 200) throw new Error(`${gateway} answered ${status}`);
  };
  let longest = 0;
  let downSince: number | undefined;
  while (!signal.aborted) {
    const sentAt = now();
    const served = await Promise.any(gateways.map(probe)).then(
      () => true,
      () => false,
    );
    if (!served) downSince ??= sentAt;
    if (downSince !== undefined) longest = Math.max(longest, now() - downSince);
    if (served) downSince = undefined;
    await wait(PROBE_INTERVAL.milliseconds);
  }
  return Math.round(longest);
}
