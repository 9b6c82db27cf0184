/**
 * Pages when a node's public address is not on the exchange's allowlist. The worker's lease program exits within a
 * second of finding that, before Prometheus scrapes it, so its exit code is the only evidence.
 */
import { EXIT_UNLISTED_ADDRESS } from "../worker-lease/public-address";
import type { ClockAndLogger } from "./clock-and-logger";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import { createThrottledCheck } from "./throttled-check";
import type { OpenPage, PageSource } from "./open-pages";

const CHECK_INTERVAL_MS = 20_000;
/** Nomad keeps a task's events for days, and a new guardian must not page for old ones. */
const MAX_EVENT_AGE_MS = 300_000;
const ALERT_REPEAT_MS = 3_600_000;

const describeUnlistedNode = (node: string): string =>
  `${node} has a public address that is not in egress.addresses: no worker can run there, ` +
  "and the exchange refuses the orders of its API. See: gvfx logs worker";

/** @param job the worker's job, or undefined if the environment has no allowlist */
export function createUnlistedAddressCheck(
  job: string | undefined,
  nomad: NomadClient,
  { now, log }: ClockAndLogger,
  alert: (severity: string, summary: string, facts: object) => void,
): PageSource & { check: () => Promise<void> } {
  const alertedAt = new Map<string, number>();
  /** The nodes with a recent exit. Nothing reports a corrected address, so a page ends with its evidence. */
  let unlisted = new Set<string>();
  const check = async (id: string): Promise<void> => {
    const allocations = await nomad.allocations(id);
    unlisted = new Set();
    for (const { NodeName: node, TaskStates } of allocations) {
      const isUnlisted = Object.values(TaskStates ?? {})
        .flatMap(({ Events }) => Events ?? [])
        .some(
          ({ Time = 0, Details }) =>
            Number(Details?.exit_code) === EXIT_UNLISTED_ADDRESS && now() - Time / 1e6 < MAX_EVENT_AGE_MS,
        );
      if (isUnlisted) unlisted.add(node);
      if (!isUnlisted || now() - (alertedAt.get(node) ?? -Infinity) < ALERT_REPEAT_MS) continue;
      alertedAt.set(node, now());
      alert("critical", describeUnlistedNode(node), { node });
    }
  };
  return {
    check: createThrottledCheck(job ? [job] : [], CHECK_INTERVAL_MS, now, (id) =>
      check(id).catch((error: unknown) => log("warning", `the exits of ${id} cannot be read: ${describeError(error)}`)),
    ),
    listOpenPages: (): OpenPage[] =>
      [...unlisted].map((node) => ({
        id: `egress:${node}`,
        severity: "critical",
        summary: describeUnlistedNode(node),
      })),
  };
}
