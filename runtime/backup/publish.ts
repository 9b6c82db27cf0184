/** Publishes the outcome of a backup run or a rehearsal: its status variable in Nomad, and its alerts. */
import { sendAlert, type AlertSecrets } from "../guardian/alert-destination";
import { sendHttpRequest, describeError, tryParseJson, type HttpResponse } from "../guardian/http";
import { retry } from "./retry";
import type { NomadAccess, BackupStepContext, BackupSettings } from "./run";

const NOMAD_TIMEOUT_MS = 10_000;
const MAX_ATTEMPTS = 5;

/** Credentials for writing the backup status to Nomad and for sending alerts. */
export interface ReportTaskCredentials {
  nomad: NomadAccess;
  alertSecrets: AlertSecrets;
}

/** Items of a status variable: BackupStatus or RehearsalStatus in contracts/. */
export type BackupStatusItems = Record<string, string>;

interface NomadVariable {
  Items?: BackupStatusItems;
  ModifyIndex?: number;
}

/** A job's status variable in Nomad. Updates use check-and-set, and are retried. */
export class StatusVariable {
  private readonly namespace: string;
  private readonly path: string;
  private readonly nomad: NomadAccess;
  private readonly pauseMs: number;

  constructor(
    { namespace, statusVariable }: Pick<BackupSettings, "namespace" | "statusVariable">,
    { nomad }: ReportTaskCredentials,
    { pauseMs = 2_000 }: BackupStepContext,
  ) {
    this.namespace = namespace;
    this.path = statusVariable;
    this.nomad = nomad;
    this.pauseMs = pauseMs;
  }

  async update<Outcome extends { items: BackupStatusItems }>(
    change: (items: BackupStatusItems) => Outcome,
  ): Promise<{ before: BackupStatusItems; after: Outcome }> {
    return retry(
      async () => {
        const read = await this.request("GET", "");
        if (read.status !== 200 && read.status !== 404)
          throw new Error(`Nomad answered ${read.status} to reading ${this.path}`);
        const variable: NomadVariable | undefined = read.status === 200 ? tryParseJson(read.text) : undefined;
        const before = variable?.Items ?? {};
        const after = change(before);
        const written = await this.request(
          "PUT",
          `&cas=${variable?.ModifyIndex ?? 0}`,
          JSON.stringify({ Namespace: this.namespace, Path: this.path, Items: after.items }),
        );
        if (written.status !== 200)
          throw new Error(
            `Nomad answered ${written.status} to writing ${this.path}${written.status === 403 ? ": deploy foundation, which grants that to the job" : ""}`,
          );
        return { before, after };
      },
      { attempts: MAX_ATTEMPTS, pauseMs: this.pauseMs },
    );
  }

  private request(method: string, query: string, body?: string): Promise<HttpResponse> {
    const { socketPath, address, token } = this.nomad;
    return sendHttpRequest(
      `${socketPath ? "http://nomad" : address}/v1/var/${this.path}?namespace=${encodeURIComponent(this.namespace)}${query}`,
      { method, headers: { "x-nomad-token": token }, body, socketPath, timeoutMs: NOMAD_TIMEOUT_MS },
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
    await retry(() => sendAlert(alerts, alertSecrets, body), { attempts: MAX_ATTEMPTS, pauseMs, onRetry });
    return true;
  } catch (error) {
    log(`the alert cannot be delivered: ${describeError(error)}`);
    return false;
  }
}
