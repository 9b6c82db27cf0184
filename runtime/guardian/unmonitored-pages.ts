/**
 * Resolves the incidents that a previous guardian opened for jobs, rules or features that were since removed from the
 * environment.
 */
import type { GuardianConfig } from "./config";
import type { PageStore } from "./paging/store";

function isMonitored(id: string, settings: GuardianConfig): boolean {
  const { periodicJobs, declaredJobs = {}, prometheus, systemJobs, givenUpJobs, services = [] } = settings;
  const [type, name] = id.split(":");
  if (type === "job") return [...systemJobs.ids, ...givenUpJobs.ids].includes(name);
  if (type === "service") return services.some((service) => service.name === name);
  if (type === "failed-run") return name in periodicJobs || declaredJobs[name]?.paused === false;
  if (type === "measured") return name in (prometheus?.rules ?? {});
  if (type === "prometheus") return prometheus !== undefined;
  if (type === "egress") return settings.addressCheckingJob !== undefined;
  if (type === "heartbeat") return settings.alerts.deadManUrl !== undefined;
  if (type.startsWith("rollback-")) return settings.mode === "act";
  return settings.backup.copies || !["late:copy", "storage:s3"].includes(id);
}

export function resolvePagesOfRemovedChecks(pages: PageStore, settings: GuardianConfig): void {
  for (const id of pages.listIds("").filter((it) => !isMonitored(it, settings)))
    pages.resolve(id, `No longer checked: ${id}, because the environment has changed. The fault may remain.`);
}
