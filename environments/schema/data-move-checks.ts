/** Validates the data move's settings against the rest of the environment. */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { Duration } from "../../contracts/units";
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";
import { isDisposableEnvironment } from "../sandbox";

/**
 * Extra time, beyond `lease.stopGrace`, needed to stop a worker that holds the Consul lease: killing its processes, and
 * two Consul requests. With a 20 s grace period, a stop takes up to 27 s (docs/guides/legacy.md).
 */
const STOP_TIME_AFTER_GRACE = Duration.seconds(7);

export function validateDataMoveSettings(env: Environment): ValidationFinding[] {
  const { dataMove, lease } = env;
  const findings: ValidationFinding[] = [];
  if (dataMove.app?.from === "folder" && !isDisposableEnvironment(env))
    findings.push({
      path: "dataMove.app.from",
      message:
        "is \"folder\" for real machines: the platform's Convex would get this repository's doubles of the app's " +
        "functions; name the app's repository and the commit that runs on the legacy host",
      example: "repository",
    });
  const needed = lease.stopGrace.plus(STOP_TIME_AFTER_GRACE);
  if (needed.isLongerThan(dataMove.stopGrace))
    findings.push({
      path: "dataMove.stopGrace",
      message:
        `${dataMove.stopGrace} is shorter than the time that a worker under the lease may need to exit ` +
        `(lease.stopGrace ${lease.stopGrace} and ${STOP_TIME_AFTER_GRACE} for its last requests): ` +
        "it would be killed, and the lease would be free only after its TTL and lock-delay",
      example: "40s",
    });
  return findings;
}

export function validateMarketDataArchive({
  dataMove,
  tuning,
}: Pick<Environment, "dataMove" | "tuning">): ValidationFinding[] {
  if (!dataMove.archiveMarketData || isStoredInPostgres(tuning.worker, POSTGRES_STORAGE_FLAGS.marketData)) return [];
  const message = `is set, but tuning turns ${POSTGRES_STORAGE_FLAGS.marketData} off: the app reads those tables, and would lose its history; remove it`;
  return [{ path: "dataMove.archiveMarketData", message }];
}
