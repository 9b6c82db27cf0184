/** Checks that the worker job starts the worker through the wrapper that holds its Consul lock (lease). */
import { posix } from "node:path";
import { kvPaths } from "../../contracts/kv";
import { JOBS } from "../../contracts/services";
import {
  WORKER_KILL_ALLOWANCE,
  MIN_TIMING_MARGIN,
  MIN_CONSUL_SESSION_TTL,
  computeMaxWorkerStopDuration,
  LONGEST_LOCK_DELAY,
  MAX_KILL_TIMEOUT,
} from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import { LEASE_PROGRAM_PATH, LEASE_SETTINGS_PATH, wrapCommandWithLease } from "../jobs/worker-lease";
import { readRuntimeProgram } from "../jobs/program";
import { listUnvettedFields } from "./fields";
import { checkEachTask, type JobRule, type UnvalidatedJob, type UnvalidatedTask } from "./rule";

const FIX_HINT = "Fix: leave this as workerJob (constructs/jobs/worker.ts) generates it";

/** The settings of the worker's lock (lease) as parsed from a job, before validation. Any field may be missing. */
interface ParsedLeaseSettings {
  readonly owner?: unknown;
  readonly keys?: { readonly owner?: unknown; readonly lease?: unknown };
  readonly containment?: unknown;
  readonly fence?: unknown;
  readonly port?: unknown;
  readonly timing?: Readonly<Record<string, unknown>>;
}

/** Parses a task's lease settings. Returns undefined if the file is missing or is not a JSON object. */
function parseLeaseSettings(task: UnvalidatedTask): ParsedLeaseSettings | undefined {
  try {
    const read: unknown = JSON.parse(templateTextAt(task, LEASE_SETTINGS_PATH) ?? "");
    return typeof read === "object" && read !== null ? read : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the text of the template rendered to `path`. Returns undefined if there is none, or if several templates have
 * that file name, because one could overwrite another.
 */
function templateTextAt(task: UnvalidatedTask, path: string): string | undefined {
  const name = path.split("/").at(-1)!;
  const [only, ...more] = (task.Templates ?? []).filter((template) => template.DestPath?.split("/").at(-1) === name);
  return only?.DestPath === path && more.length === 0 ? only.EmbeddedTmpl : undefined;
}

function commandViolations({ Config = {} }: UnvalidatedTask): (string | false)[] {
  const [command, ...args] = wrapCommandWithLease(["bun"]);
  const given = (Config.args ?? []) as readonly string[];
  const leased =
    Config.command === command && Config.entrypoint === undefined && args.every((arg, index) => given[index] === arg);
  return [
    !leased &&
      `is not started as \`${command} ${args.slice(0, 3).join(" ")} …\`: without the lease program a second worker could run at the same time. ${FIX_HINT}`,
    Config.init !== true &&
      `has no init: the lease program would be PID 1, and does not reap orphaned processes. ${FIX_HINT}`,
  ];
}

const parseMilliseconds = (value: unknown): Duration | undefined =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? Duration.ms(value) : undefined;

/** Checks that the timeouts of the worker's Consul lock (lease) meet the constraints in environments/singleton. */
function timingViolations(
  timing: NonNullable<ParsedLeaseSettings["timing"]>,
  task: UnvalidatedTask,
): (string | false)[] {
  const names = ["ttlMs", "lockDelayMs", "requestTimeoutMs", "terminateAfterMs", "killAfterMs", "stopGraceMs"] as const;
  const [ttl, lockDelay, requestTimeout, terminateAfter, killAfter, stopGrace] = names.map((name) =>
    parseMilliseconds(timing[name]),
  );
  if (!ttl || !lockDelay || !requestTimeout || !terminateAfter || !killAfter || !stopGrace)
    return [
      `has lease settings without all of ${names.join(", ")} in milliseconds: the timing constraints cannot be checked. ${FIX_HINT}`,
    ];
  const stoppedAfter = killAfter.plus(WORKER_KILL_ALLOWANCE);
  const needed = computeMaxWorkerStopDuration({ stopGrace, requestTimeout }).plus(MIN_TIMING_MARGIN);
  const given = task.KillTimeout ?? 0;
  return [
    stoppedAfter.isLongerThan(ttl) &&
      `kills the worker ${killAfter} after the last renewal, with a TTL of ${ttl}: ` +
        `the session could expire while the worker still runs. Fix: kill at least ${WORKER_KILL_ALLOWANCE} before the TTL expires`,
    stoppedAfter.plus(MIN_TIMING_MARGIN).isLongerThan(lockDelay) &&
      `kills the worker ${killAfter} after the last renewal, with a lock-delay of ${lockDelay}: ` +
        `if the session is invalidated early, the next worker could start while this one runs. ` +
        `Fix: use a lock-delay of at least ${stoppedAfter.plus(MIN_TIMING_MARGIN)}`,
    lockDelay.isLongerThan(LONGEST_LOCK_DELAY) &&
      `has a lock-delay of ${lockDelay}: Consul caps it at ${LONGEST_LOCK_DELAY}. Fix: lower it`,
    MIN_CONSUL_SESSION_TTL.isLongerThan(ttl) &&
      `has a session TTL of ${ttl}: Consul refuses less than ${MIN_CONSUL_SESSION_TTL}, and no worker would run. Fix: raise it`,
    !killAfter.isLongerThan(terminateAfter) &&
      `gets SIGTERM ${terminateAfter} after the last renewal, and SIGKILL after ${killAfter}: it cannot stop gracefully. Fix: send SIGTERM earlier`,
    given < needed.nanoseconds &&
      `has a kill timeout of ${Duration.ms(Math.floor(given / 1e6))}: ` +
        `Docker would kill the lease program before it releases the lease, which delays the next worker. ` +
        `Fix: use at least ${needed}`,
    given > MAX_KILL_TIMEOUT.nanoseconds &&
      `has a kill timeout above ${MAX_KILL_TIMEOUT}: Nomad clients silently cap it. Fix: lower it`,
  ];
}

function settingsViolations(job: UnvalidatedJob, task: UnvalidatedTask): (string | false)[] {
  const settings = parseLeaseSettings(task);
  if (!settings) return [`needs exactly one readable lease settings file, at ${LEASE_SETTINGS_PATH}. ${FIX_HINT}`];
  const { workerOwner, workerLease } = kvPaths(job.Namespace ?? "");
  return [
    settings.owner !== "nomad" &&
      `has owner ${JSON.stringify(settings.owner)} in its lease settings: this worker must run only while Consul's worker-owner key is "nomad". Fix: set owner to "nomad"`,
    (settings.keys?.owner !== workerOwner || settings.keys.lease !== workerLease) &&
      `takes a lease on ${JSON.stringify(settings.keys?.lease)} under owner key ` +
        `${JSON.stringify(settings.keys?.owner)}: other workers of namespace ${job.Namespace} use ${workerLease} ` +
        `and ${workerOwner}, and would run alongside it. Fix: use those keys`,
    settings.containment !== "container" &&
      `has containment ${JSON.stringify(settings.containment)} in its lease settings: ` +
        `stopping the worker must kill every process in its container except init and the lease program. Fix: set containment to "container"`,
    settings.fence !== "kernel-timer" &&
      `has fence ${JSON.stringify(settings.fence)}: ` +
        `on a node paused past the lease's expiry, the worker could write again before the lease program stops it. ` +
        `Fix: set fence to "kernel-timer"`,
    task.Env?.METRICS_PORT === String(settings.port) &&
      `gives the worker the lease program's port (${JSON.stringify(settings.port)}): one of them could not listen. Fix: use separate ports`,
    ...timingViolations(settings.timing ?? {}, task),
  ];
}

/** The unvetted fields that can neither change the lease program nor let a process escape it. */
const HARMLESS_TO_LEASE = /\.Config\.(devices|logging|auth|storage_opt)$/;

function listMountPoints({ VolumeMounts = [], Config = {} }: UnvalidatedTask): string[] {
  const mounts = [Config.mount ?? [], Config.mounts ?? []].flat() as readonly { readonly target?: string }[];
  return [...VolumeMounts.map((mount) => mount.Destination ?? ""), ...mounts.map((mount) => mount.target ?? "")];
}

/** Guardrail: the worker runs only under the wrapper that holds its Consul lock (lease), with safe settings. */
export const workerRequiresLeaseRule: JobRule = {
  id: "leased-worker",
  rule:
    "The worker runs under this repository's lease program, started directly under an init process and stopped " +
    "with SIGTERM. It uses its namespace's keys, its role's token, " +
    "and timings that satisfy runtime/worker-lease/README.md",
  waivable: false,
  defects: [
    "the worker's program without the lease",
    "the lease program below a shell",
    "the lease program as an argument of something else",
    "other settings than those that are checked",
    "another lease program",
    "no lease program",
    "a lease program that is written over",
    "no init",
    "another signal",
    "no identity in Consul",
    "the worker on the lease program's port",
    "settings that are no JSON",
    "another owner",
    "another lease key",
    "the keys of another namespace",
    "the containment of a host",
    "no fence",
    "no timing",
    "a kill after the session's TTL",
    "a kill that leaves half a second of the TTL",
    "a lock-delay of zero",
    "a lock-delay that leaves half a second",
    "a lock-delay that Consul cuts down",
    "a TTL that Consul refuses",
    "a kill before the worker is asked",
    "a kill timeout that leaves no time to give the lease back",
    "a kill timeout that leaves half a second",
    "a kill timeout that clients cut down",
    "an artifact, which could replace the lease program",
    "the host's processes, which the lease program would kill",
    "a mount over the lease program",
  ],
  check: (job) => {
    if (job.ID !== JOBS.worker) return [];
    const unvetted = listUnvettedFields(job)
      .filter(({ path }) => !HARMLESS_TO_LEASE.test(path))
      .map(({ path }) => `${path} could defeat the lease, so no waiver allows it in the worker. Fix: remove it`);
    return unvetted.concat(
      checkEachTask(job, (task) => [
        ...commandViolations(task),
        listMountPoints(task).some((target) => /^\/*(local\b|$)/.test(posix.normalize(target))) &&
          "has a mount over /local, which would hide the lease program or its settings. Fix: mount it elsewhere",
        templateTextAt(task, LEASE_PROGRAM_PATH) !== readRuntimeProgram("worker-lease.mjs") &&
          `needs exactly one copy of this repository's lease program, at ${LEASE_PROGRAM_PATH}: only that program is verified by the model and the drill. ${FIX_HINT}`,
        task.KillSignal !== "SIGTERM" &&
          `is stopped by ${task.KillSignal}: the lease program releases the lease on SIGTERM. Fix: use SIGTERM`,
        task.Consul === undefined && `has no Consul identity: it cannot acquire the lease without a token. ${FIX_HINT}`,
        ...settingsViolations(job, task),
      ]),
    );
  },
};
