/** Publishes the outcome of a backup run or a rehearsal: its status variable in Nomad, and its alerts. */
import { sendAlert, type AlertSecrets } from "../shared/alert-destination";
import { describeError } from "../shared/errors";
import { retry } from "../shared/retry";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import type { BackupStepContext, BackupSettings } from "./run";

const MAX_ATTEMPTS = 5;

/** Credentials for writing the backup status to Nomad and for sending alerts. */
export interface ReportTaskCredentials {
  nomad: NomadConnection;
  alertSecrets: AlertSecrets;
}

/** Items of a status variable: BackupStatus or RehearsalStatus in contracts/. */
export type BackupStatusItems = Record<string, string>;

/** A job's status variable in Nomad. Updates use check-and-set, and are retried. */
export class StatusVariable {
  private readonly path: string;
  private readonly nomad: NomadClient;
  private readonly pauseMs: number;

  constructor(
    { namespace, statusVariable }: Pick<BackupSettings, "namespace" | "statusVariable">,
    { nomad }: ReportTaskCredentials,
    { pauseMs = 2_000 }: BackupStepContext,
  ) {
    this.path = statusVariable;
    this.nomad = new NomadClient(nomad, namespace);
    this.pauseMs = pauseMs;
  }

  async update<Outcome extends { items: BackupStatusItems }>(
    change: (items: BackupStatusItems) => Outcome,
  ): Promise<{ before: BackupStatusItems; after: Outcome }> {
    return retry(
      async () => {
        const variable = await this.nomad.readVariable(this.path);
        const before = variable?.Items ?? {};
        const after = change(before);
        await this.nomad.writeVariable(this.path, after.items, variable?.ModifyIndex ?? 0);
        return { before, after };
      },
      { attempts: MAX_ATTEMPTS, pauseMs: (attempt) => attempt * this.pauseMs },
    );
  }
}

/** Returns whether the alert was delivered. */
export async function sendAlertWithRetries(
  { environment, namespace, alerts }: Pick<BackupSettings, "environment" | "namespace" | "alerts">,
  { alertSecrets }: ReportTaskCredentials,
  { now, log, pauseMs = 2_000 }: BackupStepContext,
  severity: string,
  summary: string,
  items: BackupStatusItems,
): Promise<boolean> {
  const body = {
    source: "gvfx-backup",
    environment,
    namespace,
    at: new Date(now()).toISOString(),
    kind: "backup",
    severity,
    summary,
    ...items,
  };
  const onRetry = (error: unknown): void =>
    log(`the alert cannot be delivered, and is sent again: ${describeError(error)}`);
  try {
    await retry(() => sendAlert(alerts, alertSecrets, body), {
      attempts: MAX_ATTEMPTS,
      pauseMs: (attempt) => attempt * pauseMs,
      onRetry,
    });
    return true;
  } catch (error) {
    log(`the alert cannot be delivered: ${describeError(error)}`);
    return false;
  }
}
