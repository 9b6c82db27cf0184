/** Describes what each rollback trigger measures, for the runbook. */
import type { Environment } from "../../environments/schema";

export const ROLLBACK_TRIGGER_DESCRIPTIONS: Readonly<Record<keyof Environment["cutover"]["rollback"], string>> = {
  duplicateIngestionRuns: "interleaved passes of the app's data source monitor, which indicate two workers",
  unresolvedConvexWriteFailures:
    "failed ingestion runs that no later run made up for, and abandoned or overdue retries",
  apiErrorRatio: "error ratio of the API's health and data requests through the gateway",
  rlErrorRatio: "error ratio of the RL service's health requests through the gateway",
};
