/**
 * Containment tracks every process that the worker starts, so that all of them can be killed and confirmed dead, even
 * if they are detached, orphaned or forking continuously.
 */
import { createProcessContainmentInContainer } from "./containment-container";
import { createProcessGroupContainment } from "./containment-group";
import { createProcessContainmentOnHost } from "./containment-host";
import type { LeaseLogger } from "./log";
import type { WorkerProcessContainment } from "./containment-types";

/**
 * Creates the containment of the given kind.
 * @param kind "container" uses the container's PID namespace, "host" creates a PID namespace for each start, and
 * "process-group" is for macOS, which has no namespaces
 */
export function createContainment(
  kind: "container" | "host" | "process-group",
  { log }: { log: LeaseLogger },
): WorkerProcessContainment {
  return {
    container: createProcessContainmentInContainer,
    host: createProcessContainmentOnHost,
    "process-group": createProcessGroupContainment,
  }[kind](log);
}
