/**
 * The backup job's `report` task, which ends every run, including a failed one. Records the outcome in a Nomad variable
 * for the guardian and the operator, and sends alerts.
 */
import { sendAlert, sendHeartbeat, type Secrets } from "../guardian/destination";
import { call, describe, parsed, type Answer } from "../guardian/http";
import type { NomadAccess, Run, Runtime, Settings } from "./run";
import { latest, newestPoint, parseSnapshots, recoverableFrom } from "./snapshots";

const TIMEOUT_MS = 10_000;
const TRIES = 5;
const LONGEST_REASON = 400;
/** Placeholder for a restic repository id that an earlier release did not record in the status. */
const UNRECORDED = "-";

/** Credentials for writing the backup status to Nomad and for sending alerts. */
export interface ReportAccess {
  nomad: NomadAccess;
  alertSecrets: Secrets;
}

/** Items of the Nomad variable that holds the backup status (BackupStatus in contracts/backup.ts). */
export type Items = Record<string, string>;

interface RunOutcome {
  items: Items;
  failure: string | undefined;
  warning: string | undefined;
}

/** The fields of the summary message of `restic backup --json` that the report reads. */
interface ResticSummary {
  snapshot_id?: string;
  total_bytes_processed?: number;
}

interface NomadVariable {
  Items?: Items;
  ModifyIndex?: number;
}

/** Computes the new backup status from the previous status and this run's step files. */
export function outcome(
  run: Run,
  before: Items,
  { now, copies, dataNode, backupNode }: Pick<Settings, "copies" | "dataNode" | "backupNode"> & { now: number },
): RunOutcome {
  const at = new Date(now).toISOString();
  const line = (name: string) => run.read(name)?.trim();
  const summary: ResticSummary | undefined = parsed(run.read("stored") ?? "");
  const node = line("node") ?? backupNode;
  const repository = line("repository") ?? "";
  const expected = expectedRepositories(before, dataNode, backupNode);
  const other = otherRepository(run, expected[node], repository);
  const copied = copies ? (newestPoint(parseSnapshots(run.read("copied"))) ?? before.copied) : undefined;
  if (!summary?.snapshot_id) {
    // A run whose base backup failed may still have stored a stream snapshot and copied it to S3.
    const failure = reason(run);
    const recoveryPoint = other
      ? before.recoveryPoint
      : latest([before.recoveryPoint, newestPoint(parseSnapshots(run.read("local")))]);
    return {
      items: defined({ ...before, recoveryPoint, copied, lastFailure: at, failure }),
      failure,
      warning: undefined,
    };
  }
  // Keep the previous repository id in the status, so that the next run is also compared with it.
  if (other)
    return {
      items: { ...before, repository: before.repository ?? "unknown", lastFailure: at, failure: other },
      failure: other,
      warning: undefined,
    };
  const fallback =
    node === dataNode
      ? `the run was on the data node, because ${backupNode} is unavailable: there is no continuous backup, and ${copies ? "only S3 holds a backup" : "no backup is"} outside ${dataNode}`
      : undefined;
  const warnings = [
    fallback,
    run.read("warnings"),
    run.read("stream-warning"),
    copies ? run.read("copy-failed") : undefined,
    run.read("check-failed"),
  ]
    .flatMap((text) => (text ?? "").split("\n"))
    .filter(Boolean);
  const warning = warnings.length > 0 ? [...new Set(warnings)].join("; ").slice(0, LONGEST_REASON) : undefined;
  const snapshots = parseSnapshots(run.read("local"));
  const stream = line("stream");
  const items = defined({
    ...before,
    recoveryPoint: line("point"),
    lastSuccess: at,
    snapshot: summary.snapshot_id,
    bytes: run.read("base-summary") === undefined ? before.bytes : String(summary.total_bytes_processed ?? 0),
    seconds: String(Math.round(now / 1000 - Number(line("began")))),
    repository,
    repositories: Object.entries({ ...expected, [node]: repository })
      .map((entry) => entry.join("="))
      .join(" "),
    node,
    dataNode,
    base: latest(snapshots.map(({ started }) => started)),
    stream,
    recoverableFrom: stream && recoverableFrom(snapshots, stream),
    warning,
    copied,
    checked: run.read("checked") === undefined ? before.checked : at,
  });
  return { items, failure: undefined, warning };
}

function defined(items: Record<string, string | undefined>): Items {
  return Object.fromEntries(Object.entries(items).filter(([, value]) => value !== undefined)) as Items;
}

/**
 * Returns the expected restic repository id for each node that has stored a backup. Returns none after the data node
 * has changed, because a node may have been replaced. Earlier releases recorded only the backup node's id, or no id.
 */
function expectedRepositories(before: Items, dataNode: string, backupNode: string): Record<string, string> {
  if (!before.lastSuccess || (before.dataNode ?? dataNode) !== dataNode) return {};
  if (before.repositories) return Object.fromEntries(before.repositories.split(" ").map((entry) => entry.split("=")));
  return { [backupNode]: before.repository ?? UNRECORDED };
}

/**
 * Returns a failure message if this run used a different restic repository than the node's earlier runs, for example
 * because the disk is not mounted. Returns undefined if the operator has accepted the new repository.
 */
function otherRepository(run: Run, expected: string | undefined, repository: string): string | undefined {
  if (expected === undefined || expected === repository || run.read("accepted") !== undefined) return undefined;
  if (expected === UNRECORDED && run.read("new-repository") === undefined) return undefined;
  return (
    `the repository on the volume gvfx-backup is not the one that earlier runs used ` +
    `(it is ${repository.slice(0, 8) || "unknown"}, it was ${expected.slice(0, 8)}): ` +
    `the disk is not mounted, or was replaced. Mount it. If it was replaced, accept the new one: touch accept-repository in the volume's folder (docs/guides/backup.md)`
  );
}

function reason(run: Run): string {
  const said = run.read("failed")?.trim();
  if (said) return said.slice(0, LONGEST_REASON);
  if (run.read("plan") === undefined)
    return "the run ended before it stored anything: see the logs of the tasks restic and collect";
  if (run.read("dumped") === undefined) return "the dump of Postgres did not finish: see the log of the task database";
  if (run.read("collected") === undefined) return "the objects were not copied: see the log of the task collect";
  return "the run was not stored: see the log of the task restic";
}

/** Updates the backup status, then sends any alerts and the heartbeat. Returns whether the run succeeded. */
export async function report(run: Run, settings: Settings, access: ReportAccess, runtime: Runtime): Promise<boolean> {
  const status = new Status(settings, access, runtime);
  const { before, after } = await status.update((items) => outcome(run, items, { ...settings, now: runtime.now() }));
  const { failure, warning } = after;
  const failedBefore = (before.lastFailure ?? "") > (before.lastSuccess ?? "");
  // Alert only on the first failure and on recovery. The guardian and the dead man's switch cover the time in between.
  if (failure !== undefined && !failedBefore)
    await alert(settings, access, runtime, "critical", `the backup failed: ${failure}`, after.items);
  if (failure === undefined && failedBefore)
    await alert(settings, access, runtime, "info", "the backup works again", after.items);
  if (warning !== undefined && warning !== before.warning)
    await alert(settings, access, runtime, "warning", `the backup is incomplete: ${warning}`, after.items);
  if (failure === undefined && after.items.recoveryPoint !== before.recoveryPoint)
    await sendHeartbeat(settings.alerts, access.alertSecrets).catch((error) =>
      runtime.log(`the dead man's signal cannot be sent: ${describe(error)}`),
    );
  runtime.log(
    failure === undefined
      ? `stored as ${after.items.snapshot}, recovery point ${after.items.recoveryPoint}${warning ? `; ${warning}` : ""}`
      : `failed: ${failure}`,
  );
  return failure === undefined;
}

/** The Nomad variable that holds the backup status. Updates use check-and-set, and are retried. */
class Status {
  private readonly namespace: string;
  private readonly path: string;
  private readonly nomad: NomadAccess;
  private readonly pauseMs: number;

  constructor({ namespace, statusVariable }: Settings, { nomad }: ReportAccess, { pauseMs = 2_000 }: Runtime) {
    this.namespace = namespace;
    this.path = statusVariable;
    this.nomad = nomad;
    this.pauseMs = pauseMs;
  }

  async update(change: (items: Items) => RunOutcome): Promise<{ before: Items; after: RunOutcome }> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const read = await this.request("GET", "");
        if (read.status !== 200 && read.status !== 404)
          throw new Error(`Nomad answered ${read.status} to reading ${this.path}`);
        const variable: NomadVariable | undefined = read.status === 200 ? parsed(read.text) : undefined;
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
      } catch (error) {
        if (attempt === TRIES) throw error;
        await new Promise((resolve) => setTimeout(resolve, this.pauseMs * attempt));
      }
    }
  }

  private request(method: string, query: string, body?: string): Promise<Answer> {
    const { socketPath, address, token } = this.nomad;
    return call(
      `${socketPath ? "http://nomad" : address}/v1/var/${this.path}?namespace=${encodeURIComponent(this.namespace)}${query}`,
      { method, headers: { "x-nomad-token": token }, body, socketPath, timeoutMs: TIMEOUT_MS },
    );
  }
}

async function alert(
  { environment, namespace, alerts }: Settings,
  { alertSecrets }: ReportAccess,
  { now, log, pauseMs = 2_000 }: Runtime,
  severity: string,
  summary: string,
  items: Items,
): Promise<void> {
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
  // Retry a failed delivery, because later runs do not repeat the alert.
  for (let attempt = 1; attempt <= TRIES; attempt += 1) {
    try {
      return await sendAlert(alerts, alertSecrets, body);
    } catch (error) {
      log(`the alert cannot be delivered${attempt < TRIES ? ", and is sent again" : ""}: ${describe(error)}`);
      if (attempt < TRIES) await new Promise((resolve) => setTimeout(resolve, pauseMs * attempt));
    }
  }
}
