/** Pages while a node runs an outdated version of a system job (docs/decisions/0008-guardian-and-alerts.md). */
import type { NomadClient } from "../shared/nomad";
import { findVersionSkew, isNodeUpToDate, suggestSkewFix } from "../shared/version-skew";
import type { Clocks } from "./clock-and-logger";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { createThrottledCheck } from "./throttled-check";
import { EventAges } from "./timestamp-ages";

const CHECK_INTERVAL_MS = 15_000;
/** Covers the time between a job's registration, or a node's return, and the evaluation that updates the node. */
const PAGE_AFTER_MS = 60_000;

/** Returns a function that checks the system jobs `ids` if a check is due. */
export function createVersionSkewCheck(
  { ids, namespace }: { readonly ids: readonly string[]; readonly namespace: string },
  nomad: NomadClient,
  clocks: Clocks,
  pages: PageStore,
): () => Promise<void> {
  const commands = {
    deploy: "gvfx deploy",
    job: (id: string): string => `gvfx why ${id}`,
    evaluation: (id: string): string => `nomad job eval -namespace ${namespace} -force-reschedule ${id}`,
  };

  const ages = new Map(ids.map((id) => [id, new EventAges(clocks)]));

  async function checkJob(id: string): Promise<void> {
    const page = `version-skew:${id}`;
    const job = await nomad.job(id);
    if (!job || job.Stop) return pages.resolve(page, `Resolved: ${id} is stopped`);
    const [allocations, nodes, deployment] = await Promise.all([
      nomad.allocations(id),
      nomad.listNodes(),
      nomad.deployment(id),
    ]);
    const rollout = { job, allocations, nodes, deployment };
    // Derive Nomad's time from the rollout's last step, so that a wrong clock neither hides nor invents a stall.
    const changes = allocations.map((it) => (it.DesiredStatus === "run" ? it.CreateTime : it.ModifyTime));
    const steps = [deployment?.CreateTime ?? 0, ...changes].map((nanoseconds) => nanoseconds / 1e6);
    const lastStep = Math.max(...steps);
    const now = lastStep + ages.get(id)!.observe(steps)(lastStep);
    const conditions = findVersionSkew(rollout, now).map((skew): AlertCondition => ({
      key: skew.node,
      severity: "critical",
      summary: `${skew.summary}. Fix: ${suggestSkewFix(skew, namespace, commands)}`,
      facts: { job: id, node: skew.node, cause: skew.cause },
      delayMs: PAGE_AFTER_MS,
    }));
    const open = pages.listOpenKeys(page);
    pages.report(page, conditions, {
      kind: "version-skew",
      // An update that has only begun resolves no open page, but it restarts the delay of one that has not fired.
      describeRecovery: (node) =>
        !open.includes(node) || isNodeUpToDate(rollout, node)
          ? `Resolved: no node runs an outdated version of ${id}`
          : undefined,
    });
  }

  // A failed check leaves the page as it is. The guardian's other checks report that Nomad cannot be read.
  return createThrottledCheck(ids, CHECK_INTERVAL_MS, clocks.steadyNow, (id) => checkJob(id).catch(() => undefined));
}
