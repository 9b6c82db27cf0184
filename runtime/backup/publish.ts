/**
 * Publishes the outcome of a backup run or a test restore (rehearsal) in a Nomad variable, which the guardian
 * (monitoring job) reads to send alerts.
 */
import pRetry from "p-retry";
import { sendAlert } from "../shared/alert-destination";
import type { AlertSecrets } from "../shared/alert-formats";
import { describeError } from "../shared/errors";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import type { BackupStepContext, BackupSettings } from "./run";

const MAX_ATTEMPTS = 5;

/** Credentials for writing the backup status to Nomad and for sending alerts. */
export interface BackupReportTaskCredentials {
  nomad: NomadConnection;
  alertSecrets: AlertSecrets;
}

/** Items of a status variable: BackupStatus or RehearsalStatus in contracts/. */
export type BackupStatusVariableItems = Record<string, string>;

interface RunOutcome {
  items: BackupStatusVariableItems;
  /** The alert for a failed or incomplete run. */
  alert?: { source: string; severity: string; summary: string };
}

/**
 * Updates a job's status variable with check-and-set. If that write fails, sends the run's alert directly, because the
 * guardian (monitoring job) cannot see the outcome.
 * @throws Error if the status was not stored, so that the run fails
 */
export async function publishBackupRunOutcome<Outcome extends RunOutcome>(
  settings: Pick<BackupSettings, "environment" | "namespace" | "alerts" | "statusVariable">,
  { nomad: connection, alertSecrets }: BackupReportTaskCredentials,
  { now, log, pauseMs = 2_000 }: BackupStepContext,
  change: (items: BackupStatusVariableItems) => Outcome,
): Promise<{ before: BackupStatusVariableItems; after: Outcome }> {
  const { environment, namespace, alerts, statusVariable } = settings;
  const nomad = new NomadClient(connection, namespace);
  const retries = { retries: MAX_ATTEMPTS - 1, minTimeout: pauseMs, maxTimeout: 4 * pauseMs };
  try {
    return await pRetry(async () => {
      const variable = await nomad.readVariable(statusVariable);
      const before = variable?.Items ?? {};
      const after = change(before);
      await nomad.writeVariable(statusVariable, after.items, variable?.ModifyIndex ?? 0);
      return { before, after };
    }, retries);
  } catch (error) {
    const { items, alert } = change({});
    const common = { ...items, environment, namespace, at: new Date(now()).toISOString(), kind: "backup" };
    if (alert)
      await pRetry(() => sendAlert(alerts, alertSecrets, { ...common, ...alert }), retries).catch((cause: unknown) =>
        log(`the alert cannot be delivered: ${describeError(cause)}`),
      );
    throw error;
  }
}
