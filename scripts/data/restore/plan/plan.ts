/**
 * Plans a restore without side effects: returns its ordered steps, or every problem that blocks it. Data is first
 * restored and verified alongside the live data. An in-place restore then stops the jobs, swaps each volume with two
 * renames, and restarts them. A backup that cannot be restored therefore causes no downtime.
 */
import { DATA_PLANE_JOBS, JOBS } from "../../../../contracts/services";
import { listRecoverySteps } from "../../../../runtime/restore/steps";
import { formatBytes } from "../../../command/format";
import { restoreLockFolder, describeHeldRestoreLock } from "../node/owner";
import {
  discardOldDataCommandLine,
  inPlaceRestoreCommandLine,
  isUnreachableNode,
  restoreFolder,
  type JobFacts,
  type NodeFacts,
  type RestoreFacts,
  type RestorePlan,
  type RestoreProblem,
  type RestorePointWithSource,
  type RestoreRequest,
  type RestoreStep,
} from "../types";

/** Disk space margin for the WAL that recovery writes, and for file system overhead. */
const DISK_SPACE_FACTOR = 1.1;

/** Warns that the legacy host's worker or API may still write to Convex. A restore cannot detect or stop them. */
export const STOP_LEGACY_WORKER_AND_API_WARNING =
  "a restore does not stop a legacy worker or API that uses this Convex: " +
  "stop it yourself first, and keep it stopped until the orders are reconciled";

export type RestorePlanningResult = { readonly plan: RestorePlan } | { readonly problems: readonly RestoreProblem[] };

/** Returns the restore plan, or all the problems that block it. */
export function planRestore(facts: RestoreFacts, request: RestoreRequest): RestorePlanningResult {
  const target = facts.nodes.find(({ name }) => name === request.target);
  if (!target || isUnreachableNode(target))
    return { problems: [unreachableTargetProblem(facts, request, target?.silent)] };
  const folder = restoreFolder(target.volumesRoot, request.point);
  const proven =
    request.mode === "in-place"
      ? target.restored.find(({ path, state }) => path === folder && state === finishedState(request))
      : undefined;
  const ready = proven !== undefined;
  const jobs = jobsToStop(facts, target.name);
  const problems = [
    ...missingProgramProblems(target),
    ...(target.owner && target.owner.run !== request.takeOver
      ? [describeHeldRestoreLock(target.name, restoreLockFolder(target.volumesRoot), target.owner)]
      : []),
    ...runningRestoreProblems(target),
    ...(ready ? [] : [...sourceProblems(facts, request), ...diskSpaceProblems(facts, target)]),
    ...(request.mode === "in-place" ? inPlaceProblems(facts, request, target) : []),
    ...(request.mode === "in-place" ? [] : alreadyRestoredProblems(facts, request, target, folder)),
  ];
  if (problems.length > 0) return { problems };
  return {
    plan: {
      request,
      environment: facts.environment,
      begun: proven?.begun ?? false,
      folder,
      steps: [
        ...(ready ? [] : fetchAndVerifySteps(request, target)),
        ...(request.mode === "in-place" ? swapSteps(jobs, lostDataNode(facts, target.name)) : []),
        ...(request.mode === "rehearse" ? [{ kind: "remove" } as const] : []),
      ],
      notes: planNotes(facts, request, target, folder, ready, jobs),
    },
  };
}

/**
 * Returns the state recorded in the restore's folder after verification: "damaged" with `--accept-damage`, otherwise
 * "proven". A folder that already has this state is reused.
 */
const finishedState = ({ point }: RestoreRequest): "proven" | "damaged" => (point.accept ? "damaged" : "proven");

function fetchAndVerifySteps({ from, point }: RestoreRequest, target: NodeFacts): RestoreStep[] {
  const way = from.kind === "s3" ? "s3" : from.node === target.name ? "same-node" : "stream";
  return [
    ...(target.missingImages.length > 0
      ? [{ kind: "pull", node: target.name, images: target.missingImages } as const]
      : []),
    { kind: "fetch", from, node: target.name, way },
    ...listRecoverySteps(point).flatMap((kind): RestoreStep[] =>
      kind === "prove-database" ? [{ kind }, { kind: "load-objects" }] : [{ kind }],
    ),
    { kind: point.accept ? "mark-damaged" : "mark-proven" },
  ];
}

/**
 * Returns the steps that replace the live volumes with the restored ones. The app stays stopped, because its trading
 * kill switch may be off in the restored data.
 */
function swapSteps(jobs: readonly string[], lostNode: string | undefined): RestoreStep[] {
  const started = jobs.filter((id) => DATA_PLANE_JOBS.includes(id)).reverse();
  return [
    { kind: "stop-backups" },
    ...(jobs.length > 0 ? [{ kind: "stop-jobs", jobs, ...(lostNode && { lostNode }) } as const] : []),
    { kind: "prove-idle" },
    { kind: "swap" },
    ...(started.length > 0 ? [{ kind: "start-jobs", jobs: started } as const] : []),
  ];
}

/**
 * Returns the data-plane jobs pinned to the target, and all running app jobs. Jobs pinned to a lost data node are
 * omitted: a deploy moves them.
 */
function jobsToStop({ jobs }: RestoreFacts, target: string): readonly string[] {
  if (jobs === undefined || "unknown" in jobs) return [];
  const here = jobs
    .filter(({ id, state, node }) =>
      !DATA_PLANE_JOBS.includes(id) ? state === "running" : state !== "absent" && node === target,
    )
    .map(({ id }) => id);
  // Order the jobs so that each stops before the database or object store that it writes to.
  return [
    ...DATA_PLANE_JOBS.filter((id) => here.includes(id)),
    ...here.filter((id) => !DATA_PLANE_JOBS.includes(id)),
  ].reverse();
}

/** Returns the node to which Postgres is still pinned, if that node is unreachable and is not the restore's target. */
function lostDataNode({ jobs, nodes }: RestoreFacts, target: string): string | undefined {
  const node = jobs && !("unknown" in jobs) ? jobs.find(({ id }) => id === JOBS.postgres)?.node : undefined;
  return node !== target && nodes.some((each) => each.name === node && isUnreachableNode(each)) ? node : undefined;
}

function unreachableTargetProblem(
  { gvfx, nodes }: RestoreFacts,
  { target, mode }: RestoreRequest,
  why: string | undefined,
): RestoreProblem {
  if (why === undefined)
    return {
      what: `"${target}" is not an app node of the environment`,
      fix: `use one of ${nodes.map(({ name }) => name).join(", ")}`,
    };
  const other = nodes.find((node) => !isUnreachableNode(node))?.name;
  return {
    what: `the target node ${target} is unreachable: ${why}`,
    fix:
      other === undefined
        ? `no app node is reachable; to diagnose: ${gvfx} doctor`
        : mode === "in-place"
          ? `if it is permanently lost, move the data plane to ${other}: docs/runbooks/data-node-lost.md`
          : `restart it, or restore to ${other}: --node ${other}`,
  };
}

function missingProgramProblems({ name, missingPrograms }: NodeFacts): RestoreProblem[] {
  return missingPrograms.length === 0
    ? []
    : [
        {
          what: `${name} has no ${missingPrograms.join(", no ")}`,
          fix: missingPrograms.includes("docker")
            ? "start the Docker daemon there: systemctl start docker; a restore runs in the platform's own images"
            : `install on ${name}: ${missingPrograms.join(" ")}`,
        },
      ];
}

function runningRestoreProblems({ name, restoreContainers }: NodeFacts): RestoreProblem[] {
  return restoreContainers.length === 0
    ? []
    : [
        {
          what: `another restore is running on ${name} (container ${restoreContainers.join(", ")})`,
          fix: `wait for it; if it was killed, remove its containers on ${name}: docker rm --force ${restoreContainers.join(" ")}`,
        },
      ];
}

function sourceProblems({ nodes }: RestoreFacts, { from }: RestoreRequest): RestoreProblem[] {
  if (from.kind === "s3") return [];
  const source = nodes.find(({ name }) => name === from.node);
  if (source && isUnreachableNode(source))
    return [
      {
        what: `${from.node}, which has the backups, is unreachable: ${source.silent}`,
        fix: "restart it, or restore from the off-site copy: --from s3",
      },
    ];
  return source?.hasRepository
    ? []
    : [
        {
          what: `there is no backup repository on ${from.node}`,
          fix: "name the node that has one, --from NODE, or restore from the off-site copy: --from s3",
        },
      ];
}

function diskSpaceProblems(
  { bytes, objectBytes, gvfx, environment }: RestoreFacts,
  { name, volumesRoot, freeBytes }: NodeFacts,
): RestoreProblem[] {
  // Objects need space for two more copies: one in the new object store, and one downloaded from it for verification.
  const needed = Math.ceil((bytes + 2 * objectBytes) * DISK_SPACE_FACTOR);
  return freeBytes >= needed
    ? []
    : [
        {
          what: `${name} has ${formatBytes(freeBytes)} free at ${volumesRoot}, and this restore needs ${formatBytes(needed)}: it is written alongside the existing data`,
          fix: `free disk space on ${name}; to delete what earlier restores left: ${discardOldDataCommandLine(gvfx, environment, name)}`,
        },
      ];
}

function inPlaceProblems(
  facts: RestoreFacts,
  { target: name, point }: RestoreRequest,
  target: NodeFacts,
): RestoreProblem[] {
  const { jobs, dataNode, gvfx } = facts;
  const problems: RestoreProblem[] = [];
  const folder = restoreFolder(target.volumesRoot, point);
  const back = `${gvfx} data restore --undo --confirm ${facts.environment}`;
  for (const { path, begun } of target.restored)
    if (begun && path !== folder)
      problems.push({
        what: `${path} on ${name} is partly in place: its volume swap was interrupted, and another restore would mix three versions of the data`,
        fix: `revert it first: ${back}`,
      });
  if (target.undoing)
    problems.push({
      what: `an undo on ${name} was interrupted: its volumes are inconsistent`,
      fix: `finish it first: ${back}`,
    });
  if (name !== dataNode)
    problems.push({
      what: `the data plane's jobs run on ${dataNode}: data put in place on ${name} would not be used`,
      fix: `restore to ${dataNode}, or, if that is permanently lost, set dataPlane.node = "${name}" first: docs/runbooks/data-node-lost.md`,
    });
  for (const { path, mountPoint } of target.volumes)
    if (mountPoint)
      problems.push({
        what: `${path} is a mount point and cannot be renamed, so its current data could not be kept`,
        fix: `restore with --beside, stop the jobs, and move the data manually: docs/runbooks/restore-in-place.md, "A volume is a mount point"`,
      });
  if (jobs === undefined || "unknown" in jobs)
    problems.push({
      what: `Nomad could not be queried, so it is unknown which jobs use the data: ${jobs?.unknown ?? "no response"}`,
      fix: `fix the connection (${gvfx} doctor), or restore without Nomad: --beside`,
    });
  for (const other of facts.nodes) {
    if (other.name === name || isUnreachableNode(other)) continue;
    const used = other.volumes.filter(({ usedBy }) => usedBy.length > 0);
    if (used.length > 0)
      problems.push({
        what: `${other.name} still runs the data plane on its own volumes (${used.map(({ name: volume }) => volume).join(", ")}): two databases would accept writes`,
        fix: `stop it there first (deploy data-plane with dataPlane.node = "${name}", or power ${other.name} off)`,
      });
  }
  return problems;
}

function alreadyRestoredProblems(
  { gvfx, environment }: RestoreFacts,
  request: RestoreRequest,
  target: NodeFacts,
  folder: string,
): RestoreProblem[] {
  const kept = target.restored.find(({ path, state }) => path === folder && state === finishedState(request));
  return kept
    ? [
        {
          what: `${folder} on ${target.name} already holds this restore point, ${request.point.accept ? "with accepted damage" : "verified"}`,
          fix:
            `put it in place (${inPlaceRestoreCommandLine(gvfx, environment, request)}), ` +
            "or remove it with every other result of --beside " +
            `(${discardOldDataCommandLine(gvfx, environment, target.name, "beside")}) and run this again`,
        },
      ]
    : [];
}

function planNotes(
  { jobs, gvfx, dataNode, nodes, environment }: RestoreFacts,
  request: RestoreRequest,
  target: NodeFacts,
  folder: string,
  ready: boolean,
  stopped: readonly string[],
): string[] {
  const filled = target.volumes.filter(({ state }) => state === "filled").map(({ name }) => name);
  const silent = nodes.filter(isUnreachableNode);
  const { mode } = request;
  const list: string[] = [];
  if (ready)
    list.push(
      `${folder} holds this restore point, ${request.point.accept ? "with accepted damage" : "already verified"}, ` +
        `and is put in place unchanged${describeRecord(target.restored.find(({ path }) => path === folder)?.record)}`,
    );
  if (mode === "beside")
    list.push(
      `it stays in ${folder} on ${target.name}; to put it in place: ` +
        `${inPlaceRestoreCommandLine(gvfx, environment, request)}${target.name === dataNode ? "" : `, once dataPlane.node is "${target.name}"`}`,
    );
  if (mode !== "in-place") return list;
  const { replay } = request.point;
  if (replay && !ready && stopped.includes(JOBS.postgres) && replay.to.getTime() === replay.until.getTime())
    list.push(
      `the recovery point is fixed at ${replay.to.toISOString()}: the app keeps running while the restore is verified, ` +
        `and its writes in the meantime reach only the old data`,
    );
  if (filled.length > 0)
    list.push(
      `the current data of ${filled.join(" and ")} on ${target.name} is kept until: ` +
        `${discardOldDataCommandLine(gvfx, environment, target.name)}; to revert to it: ${gvfx} data restore --undo --confirm ${environment}`,
    );
  list.push(
    `${JOBS.worker} and ${JOBS.api} are stopped first and stay stopped, because kill switches are restored too: ` +
      `one set after the restore point is off again; to start them: ${gvfx} data restore --start`,
  );
  list.push(
    "writes after the restore point are not restored: later orders exist only at the exchange; reconcile them before trading resumes (docs/runbooks/resume-trading.md)",
  );
  list.push(STOP_LEGACY_WORKER_AND_API_WARNING);
  if (!stopped.some((id) => DATA_PLANE_JOBS.includes(id)) && Array.isArray(jobs))
    list.push(
      `no data-plane job is pinned to ${target.name} yet (${jobs
        .filter(({ id }) => DATA_PLANE_JOBS.includes(id))
        .map(describeJobPlacement)
        .join(", ")}); deploy it next: ${gvfx} deploy data-plane --alone`,
    );
  if (silent.length > 0)
    list.push(
      `${silent.map(({ name }) => name).join(" and ")} ${silent.length === 1 ? "is" : "are"} unreachable; ` +
        `if it returns with its old data it must not start the data plane: ` +
        `power it off, or deploy data-plane before it returns`,
    );
  return list;
}

function describeRecord(record: RestorePointWithSource | undefined): string {
  if (!record) return "";
  const { postgres, objects } = record.manifest;
  return (
    `, Postgres ${postgres.version} of ${postgres.startedAt} with ${postgres.files} files, ` +
    `and ${Object.values(objects).reduce((sum, bucket) => sum + bucket.objects, 0)} objects; no repository is read`
  );
}

function describeJobPlacement({ id, node, state }: JobFacts): string {
  return `${id}: ${state === "absent" ? "absent" : node === undefined ? "not pinned" : `pinned to ${node}`}`;
}
