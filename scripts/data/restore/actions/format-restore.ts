/** Formats restore plans, restore points and reports for the terminal. */
import type { BackupManifest } from "../../../../contracts/backup";
import { formatBytes, formatDuration } from "../../../command/format";
import { isRecoveryPointTooOld, type RestoreReport } from "./report";
import { recoveryTargetTime, shortSnapshotId, type RestorePoint } from "../../../../runtime/restore/restore-point";
import type { RestorePlan, RestoreProblem } from "../types";

interface RestorePointWithManifest {
  readonly point: RestorePoint;
  /** The backup's manifest: undefined if it was not requested, null if it is missing or unreadable. */
  readonly manifest?: BackupManifest | null;
}

export function formatRestorePoints(
  listed: readonly RestorePointWithManifest[],
  total: number,
  now: Date,
  list: string,
  namespace: string,
): string {
  if (total === 0)
    return `There is no backup yet. The job runs every interval: nomad job status -namespace ${namespace} gvfx-backup`;
  const rows = listed.map(({ point, manifest }) => [
    shortSnapshotId(point),
    point.time.toISOString().replace(/\.\d+Z$/, "Z"),
    formatDuration(now.getTime() - point.time.getTime()),
    ...formatManifestCells(manifest),
  ]);
  const head = ["snapshot", "stored at", "age", "holds all before", "Postgres", "objects", "cluster"];
  const more = total > listed.length ? [`and ${total - listed.length} older ones: ${list} --all`] : [];
  return [...alignColumns([head, ...rows]), ...more].join("\n");
}

function formatManifestCells(manifest: BackupManifest | null | undefined): string[] {
  if (manifest === undefined) return [];
  if (manifest === null) return ["has no readable manifest: not from this platform's job, or damaged"];
  const buckets = Object.values(manifest.objects);
  const taken = Object.entries(manifest.cluster).flatMap(([name, snapshot]) => (snapshot.taken ? [name] : []));
  const count = buckets.reduce((sum, { objects }) => sum + objects, 0);
  return [
    manifest.postgres.startedAt.replace(/\.\d+Z$/, "Z"),
    `${manifest.postgres.version}, ${formatBytes(manifest.postgres.bytes)}`,
    `${count}, ${formatBytes(buckets.reduce((sum, bucket) => sum + bucket.bytes, 0))}`,
    taken.join(" ") || "none",
  ];
}

export function formatPlan({ request, folder, steps, notes }: RestorePlan, now: Date): string {
  const { point, target, from, mode } = request;
  const what =
    mode === "in-place"
      ? `in place on ${target}`
      : mode === "beside"
        ? `beside, to ${folder} on ${target}`
        : `to ${folder} on ${target}, and remove it again`;
  const replayed = point.replay ? `, replayed to ${point.replay.to.toISOString()}` : "";
  // The stream keeps running, so its newest point can be later than the command's start.
  const age = Math.max(0, now.getTime() - recoveryTargetTime(point).getTime());
  return [
    `Restore backup ${shortSnapshotId(point)} of ${point.time.toISOString()}${replayed} ` +
      `(${formatDuration(age)} old) from ` +
      `${from.kind === "s3" ? "S3" : from.node}, ${what}`,
    `  ${steps.map(({ kind }) => kind).join(" > ")}`,
    ...notes.map((note) => `  Note: ${note}`),
  ].join("\n");
}

export function formatProblems(problems: readonly RestoreProblem[]): string {
  return [
    `Nothing was changed: ${problems.length === 1 ? "one problem blocks" : `${problems.length} problems block`} the restore`,
    ...problems.flatMap(({ what, fix }) => [`  ${what}`, `    Fix: ${fix}`]),
  ].join("\n");
}

/** Maximum entries printed per list. The JSON report has all of them. */
const MAX_LISTED_ENTRIES = 40;

export function formatReport(report: RestoreReport, files: readonly string[]): string {
  const {
    postgres,
    convex,
    tables,
    objects,
    references,
    problems,
    checked,
    damage,
    warnings,
    recoveryPoint,
    recoveryPointAgeSeconds,
    recoveryPointLimitSeconds,
    recoverySeconds,
    error,
    next,
  } = report;
  const lastCommit = report.replay?.lastCommit;
  const documents = convex.reduce((sum, { rows }) => sum + rows, 0);
  const verdict = report.verdict === "broke off" ? "FAILED" : report.verdict.toUpperCase();
  return [
    `${verdict}: backup ${report.snapshot.slice(0, 8)} of "${report.environment}", from ${report.from} to ${report.target} (${report.mode})`,
    ...(recoveryPoint
      ? [
          `  recovery point  ${recoveryPoint}, ${formatDuration(recoveryPointAgeSeconds! * 1_000)} before the restore ` +
            `began${isRecoveryPointTooOld(report) ? ` — LATE: the interval allows ${formatDuration(recoveryPointLimitSeconds! * 1_000)}` : ""}`,
        ]
      : []),
    ...(lastCommit ? [`  last commit     ${lastCommit.time}, at ${lastCommit.lsn}`] : []),
    `  recovery time   ${recoverySeconds} s`,
    ...report.steps.map(
      ({ step, seconds: took, note }) => `    ${step.padEnd(16)} ${`${took} s`.padStart(10)}  ${note}`,
    ),
    ...(postgres
      ? [
          `  Postgres        ${postgres.version}, ${postgres.files} files, ${formatBytes(postgres.bytes)}, ` +
            `system identifier ${postgres.systemIdentifier}; ` +
            `${tables.length} tables with ${tables.reduce((sum, { rows }) => sum + rows, 0)} rows`,
        ]
      : []),
    ...(checked.length > 0 ? [`  checked         ${checked.join(", ")}`] : []),
    ...(convex.length > 0
      ? [
          `  Convex          ${convex.length} tables with ${documents} documents (layout of ` +
            `${report.layout === "double" ? "the test double" : "the backend"}); ${references} rows reference an object`,
        ]
      : []),
    // Do not truncate the list of Convex tables: operators compare these hashes, and a truncated list would show only
    // Convex's system tables.
    ...convex.map(({ name, rows, hash }) => `    ${name.padEnd(28)} ${String(rows).padStart(9)}  ${hash}`),
    ...objects.map(
      ({ bucket, objects: count, bytes: size, digest }) =>
        `  ${bucket.padEnd(24)} ${String(count).padStart(6)} objects, ${formatBytes(size)}, ${digest}`,
    ),
    ...(problems.length > 0
      ? [`  ${problems.length} problems:`, ...truncateList(problems.map((problem) => `    ${problem}`))]
      : []),
    ...(damage
      ? [
          `  accepted        ${damage.accepted.join(", ")}: ${damage.affected.length} found`,
          ...truncateList(damage.affected.map(({ kind, what }) => `    ${kind}: ${what}`)),
        ]
      : []),
    ...warnings.map((warning) => `  Warning: ${warning}`),
    ...(error && report.verdict === "broke off" ? [`  ${error}`] : []),
    ...next.map((line) => `  Next: ${line}`),
    ...files.map((file) => `  Report: ${file}`),
  ].join("\n");
}

function truncateList(lines: readonly string[]): string[] {
  return lines.length <= MAX_LISTED_ENTRIES
    ? [...lines]
    : [...lines.slice(0, MAX_LISTED_ENTRIES), `    and ${lines.length - MAX_LISTED_ENTRIES} more: see the JSON report`];
}

function alignColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0].map((_, column) =>
    Math.max(...rows.map((row) => (column === row.length - 1 ? 0 : (row[column] ?? "").length))),
  );
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}
