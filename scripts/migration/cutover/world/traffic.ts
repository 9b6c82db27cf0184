/** Real requests through the gateways, each of which says which side answered. */
import { SIDE_HEADER } from "../../../../constructs/gateway/haproxy";
import { Duration } from "../../../../contracts/units";
import { request } from "../../../systems/http";
import type { Connection } from "../../../systems/connection";
import type { TrafficStatus } from "../world";

/** A page or a read answers within a second; nobody waits for longer than the gateway itself does for ordinary calls. */
const ANSWER_TIMEOUT = Duration.seconds(15);
/** Requests at once. */
const AT_ONCE = 8;

export interface TrafficOptions {
  /** Every gateway's addresses, each with a path that reads: "http://100.64.0.21:8787/health". */
  readonly urls: readonly string[];
  readonly requests: number;
  readonly signal: AbortSignal;
}

/** Of every gateway, a read of the API and a page of the frontend. @throws Error when a lab publishes no port of one */
export function gatewayUrls({ env, urls }: Connection): string[] {
  return env.nodes.flatMap(({ name, tailnetAddress: address }) => {
    const at = (port: number): string => urls(`the gateway of ${name}`, [{ name, address, port }])[0];
    return [`${at(env.ports.api)}/health`, `${at(env.ports.frontend)}/`];
  });
}

/** Asks the addresses in turn. An answer of 500 or more, one that the gateway gives itself, and none at all are failures. */
export async function checkTraffic({ urls, requests, signal }: TrafficOptions): Promise<TrafficStatus> {
  const bySide = { nomad: 0, legacy: 0 };
  let failed = 0;
  let made = 0;
  const asker = async (): Promise<void> => {
    while (made < requests && !signal.aborted) {
      const url = urls[made++ % urls.length];
      try {
        const { status, headers } = await request(url, { responseTimeout: ANSWER_TIMEOUT, signal });
        const side = headers[SIDE_HEADER];
        if (status < 500 && (side === "nomad" || side === "legacy")) bySide[side]++;
        else failed++;
      } catch {
        failed++;
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, requests) }, asker));
  signal.throwIfAborted();
  return { requests: made, failed, bySide };
}
