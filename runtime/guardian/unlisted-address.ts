/**
 * Reports a node whose public address is not on the exchange's allowlist. The worker's lease program exits within a
 * second of detecting such an address, before Prometheus can scrape it, so its exit code is the only evidence.
 */
import { EXIT_IP_NOT_ALLOWLISTED } from "../worker-lease/public-address";
import type { ClockAndLogger } from "./clock-and-logger";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import type { PageStore } from "./paging/store";
import { createThrottledCheck } from "./throttled-check";
import { EventAges } from "./timestamp-ages";

const CHECK_INTERVAL_MS = 20_000;
/**
 * Maximum age of a task event that raises an alert. Nomad keeps events for days, and a newly started guardian must not
 * alert on old ones.
 */
const MAX_EVENT_AGE_MS = 300_000;
/** The alert resolves this long after the worker last exited for an unlisted IP address, as no event shows a fix. */
const CLOSE_AFTER_MS = 3_600_000;

/** @param job the worker's job, or undefined if the environment has no allowlist */
export function createIpAllowlistCheck(
  job: string | undefined,
  nomad: NomadClient,
  runtime: ClockAndLogger,
  pages: PageStore,
): () => Promise<void> {
  const ages = new EventAges(runtime);
  const check = async (id: string): Promise<void> => {
    const exits = (await nomad.allocations(id)).flatMap(({ NodeName, TaskStates }) =>
      Object.values(TaskStates ?? {})
        .flatMap(({ Events }) => Events ?? [])
        .filter(({ Details }) => Number(Details?.exit_code) === EXIT_IP_NOT_ALLOWLISTED)
        .map(({ Time = 0 }) => ({ node: NodeName, at: Time / 1e6 })),
    );
    const ageOf = ages.observe(exits.map(({ at }) => at));
    const exited = new Set(exits.filter(({ at }) => ageOf(at) < MAX_EVENT_AGE_MS).map(({ node }) => node));
    for (const page of pages.listIds("egress:"))
      if (!exited.has(page.slice("egress:".length)))
        pages.resolve(
          page,
          `No longer reported: ${page}. No worker has found an unlisted address there for an hour.`,
          CLOSE_AFTER_MS,
        );
    for (const node of exited) {
      const summary =
        `${node} has a public address that is not in egress.addresses: no worker can run there, ` +
        "and the exchange refuses the orders of its API. See: gvfx logs worker";
      pages.raise(`egress:${node}`, "egress", { severity: "critical", summary, facts: { node } });
    }
  };
  return createThrottledCheck(job ? [job] : [], CHECK_INTERVAL_MS, runtime.steadyNow, (id) =>
    check(id).catch((error: unknown) =>
      runtime.log("warning", `the exits of ${id} cannot be read: ${describeError(error)}`),
    ),
  );
}
