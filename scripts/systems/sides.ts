/** The two sides of the cutover, legacy and Nomad, and the URLs of their services. */

import type { Connection } from "./connection";
import { LEGACY_MACHINE_NAME } from "./machines";
import { WORKER_OWNER_VALUES } from "../../contracts/services";

/**
 * Returns the URLs of an app service: on both gateways if `side` is "nomad", and otherwise on the legacy host.
 * @throws Error when none is reachable
 */
export function resolveLegacyOrNomadServiceUrls(
  { env, urls }: Connection,
  side: CutoverSide,
  { what, nomad, legacy }: { readonly what: string; readonly nomad: number; readonly legacy: number },
): string[] {
  return urls(
    what,
    side === "legacy"
      ? [{ name: LEGACY_MACHINE_NAME, address: env.legacy.host.tailnetAddress, port: legacy }]
      : env.nodes.map(({ name, tailnetAddress }) => ({ name, address: tailnetAddress, port: nomad })),
  );
}

/** A deployment that can run the worker: the legacy host or Nomad. */
export type CutoverSide = Exclude<(typeof WORKER_OWNER_VALUES)[number], "nobody">;
export const CUTOVER_SIDES = WORKER_OWNER_VALUES.filter((owner): owner is CutoverSide => owner !== "nobody");
