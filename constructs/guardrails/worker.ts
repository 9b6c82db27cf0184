/** Guardrails that keep the worker a singleton, and prevent other jobs from starting the worker's background tasks. */
import { posix } from "node:path";
import { WORKER_ONLY_KEYS } from "../../contracts/env";
import { SECRETS, getSecretVariablePath } from "../../contracts/secrets";
import { JOB_NAME_BY_APP_SERVICE, APP_SERVICES, JOBS, listDeployedJobNames } from "../../contracts/services";
import { getTuningVariablePath, listReadableVariablePaths } from "../../contracts/variables";
import {
  checkEachGroup,
  findEnvVariableNames,
  checkEachTask,
  collectNestedStrings,
  listTasks,
  readOtherField,
  type JobRule,
  type UnvalidatedGroup,
  type UnvalidatedJob,
  type UnvalidatedTask,
} from "./rule";
import { listNomadVariableReads } from "./templates";

/**
 * Matches any reference in a command or script to the worker's entry point, src/jobs/worker.ts in the backend image.
 */
const ENTRY_POINT = /(?<![\w-])jobs\/worker(?![\w-])/;
const namesEntryPoint = (value: unknown): boolean => collectNestedStrings(value).some((text) => ENTRY_POINT.test(text));

/** Returns the words of a task's command line, each resolved as a path in its working directory. */
function listCommandPaths({ Config = {} }: UnvalidatedTask): string[] {
  return collectNestedStrings([Config.entrypoint, Config.command, Config.args])
    .flatMap((text) => text.split(/\s+/))
    .map((word) => posix.join(String(Config.work_dir ?? ""), word));
}

/** Returns the commands that Nomad can start in a running task. */
function listOtherCommands(task: UnvalidatedTask): unknown[] {
  return [readOtherField(task, "Actions"), (task.Templates ?? []).map((it) => readOtherField(it, "ChangeScript"))];
}

const runsWorker = (task: UnvalidatedTask): boolean => namesEntryPoint([task, listCommandPaths(task)]);

/** Job blocks that make Nomad run a job more than once. */
const MULTI_RUN_BLOCKS = ["Periodic", "ParameterizedJob", "Multiregion"];

/**
 * Checks the worker's disconnect policy. LostAfter and StopOnClientAfter are forbidden: they delay the
 * replacement, and let the loss of the Nomad leader stop a healthy worker.
 */
function disconnectViolation({ Disconnect }: UnvalidatedGroup): string | false {
  if (!Disconnect)
    return "has no disconnect policy: Nomad's default would decide what happens when its node is unreachable. Fix: use a singleton group";
  const extra = Object.keys(Disconnect).filter((key) => key !== "Replace" && key !== "Reconcile");
  if (Disconnect.Replace === true && Disconnect.Reconcile === "keep_replacement" && extra.length === 0) return false;
  return (
    `has disconnect policy ${JSON.stringify(Disconnect)}: ` +
    `the worker must be replaced as soon as its node is lost, and the replacement kept; ` +
    `LostAfter and StopOnClientAfter slow the failover. ` +
    `Fix: use exactly { replace: true, reconcile: "keep_replacement" }`
  );
}

function workerJobViolations(job: UnvalidatedJob, namespace = job.Namespace): string[] {
  const count = job.TaskGroups?.length ?? 0;
  return [
    ...(job.Type === "service"
      ? []
      : [`has type ${job.Type}: only a service job keeps one allocation running. Fix: use a singleton group`]),
    ...(job.Namespace === namespace
      ? []
      : [`is in namespace ${job.Namespace}: it would not share the lease of ${namespace}. Fix: remove this job`]),
    ...MULTI_RUN_BLOCKS.filter((key) => Object.hasOwn(job, key)).map(
      (key) => `has ${key}: it would start more workers. Fix: remove it`,
    ),
    ...(count === 1 ? [] : [`has ${count} groups: each would run a worker. Fix: keep one`]),
    ...checkEachGroup(job, (group) => [
      group.Count !== 1 &&
        `count is ${group.Count}: exactly one worker must run, or market data ingestion and trade reconciliation would run twice. Fix: set the group's kind to "singleton"`,
      (group.Scaling?.Min !== 1 || group.Scaling.Max !== 1) &&
        "scaling is not bounded from 1 to 1: `nomad job scale` could start a second worker. Fix: use a singleton group",
      !group.Update &&
        "has no update policy: Nomad's default would decide how the worker is replaced. Fix: use a singleton group",
      group.Update &&
        group.Update.Canary !== 0 &&
        `has ${group.Update.Canary} canaries: a canary runs alongside the worker. Fix: use a singleton group`,
      Boolean(group.Spreads?.length) && "has a spread block, which applies only to multiple replicas. Fix: remove it",
      disconnectViolation(group),
      Object.keys(group.RestartPolicy ?? {}).length === 0 &&
        "has an empty restart policy: Nomad's default gives up after two attempts, and each minute without the worker leaves a gap in the market data. Fix: set a restart policy",
    ]),
  ];
}

/** Checks that only one task runs the worker's entry point, and only in the worker job. */
function entryPointViolations(job: UnvalidatedJob): string[] {
  const alongside = `runs the worker's program (src/jobs/worker.ts): it would run alongside ${JOBS.worker}. Fix: run it in ${JOBS.worker} only`;
  // A check can run a script, and a command can interpolate the meta of its group or job.
  const outsideTasks = checkEachGroup(job, (group) => [
    namesEntryPoint([{ ...job.Meta, rationale: "" }, readOtherField(group, "Meta"), group.Services]) && alongside,
  ]);
  if (job.ID !== JOBS.worker)
    return [...outsideTasks, ...checkEachTask(job, (task) => [runsWorker(task) && alongside])];
  const running = listTasks(job).filter(runsWorker);
  const twice = "market data ingestion and trade reconciliation would run twice";
  return [
    ...outsideTasks,
    ...(running.length > 1
      ? [
          `tasks ${running.map((task) => task.Name).join(", ")} all run the worker's program (src/jobs/worker.ts): ` +
            `${twice}. Fix: keep one of these tasks`,
        ]
      : []),
    ...checkEachTask(job, (task) => [
      (listCommandPaths(task).filter(namesEntryPoint).length > 1 || namesEntryPoint(listOtherCommands(task))) &&
        `starts the worker's program more than once: ${twice}. Fix: start it once`,
    ]),
  ];
}

/** Guardrail: the worker's job allows exactly one allocation. */
export const singleWorkerRule: JobRule = {
  id: "single-worker",
  rule:
    "The worker is a service job with count 1, scaling 1 to 1, no canary or spread, and explicit restart and update policies. " +
    "It is replaced as soon as its node is lost, and its program runs in only one task",
  waivable: false,
  defects: [
    "count 2",
    "scaling up to 2",
    "no scaling block",
    "a canary",
    "a spread",
    "no disconnect policy",
    "a disconnect policy that waits",
    "a disconnect policy that stops the client's copy",
    "a disconnect policy that keeps the original",
    "a disconnect policy that does not replace",
    "a system job",
    "a periodic job",
    "a parameterized job",
    "a job in several regions",
    "an empty restart policy",
    "no update policy",
    "the worker's program in the API",
    "the worker's program in a script of another job",
    "the worker's program in two tasks",
    "the worker's program twice in one command",
    "the worker's program below a working directory",
    "the worker's program in a check",
  ],
  check: (job, _secrets, environment) => [
    ...(job.ID === JOBS.worker ? workerJobViolations(job, environment?.nomad.namespace) : []),
    ...entryPointViolations(job),
  ],
};

/**
 * The only jobs that may set the BINANCE_ environment variables, which start Binance ingestion. The worker's program
 * reads none of these variables.
 */
const BINANCE_JOBS: readonly (string | undefined)[] = listDeployedJobNames(
  { binance: {} },
  ({ onlyWith }) => onlyWith === "binance",
);

/** Guardrail: only the worker sets the environment variables that start schedulers and market data sockets. */
export const workerOnlyEnvRule: JobRule = {
  id: "worker-only-env",
  rule:
    "Only the worker sets `BINGX_WS_ENABLED`, scheduler intervals, or Binance's WebSocket, " +
    "polling and backfill switches (which the Binance jobs may also set), whether in its environment, " +
    "a template or a command line",
  waivable: false,
  defects: [
    "the market data socket in the API",
    "a scheduler interval in a template of the API",
    "Binance's socket in the API",
    "Binance's market data in the API",
    "Binance's backfill in the API",
    "the market data socket in an argument",
    "the market data socket in a command",
    "the market data socket in an entrypoint",
    "the worker's tuning in another job",
    "a variable that could be the worker's tuning",
  ],
  check: (job) => {
    if (job.ID === JOBS.worker) return [];
    return checkEachTask(job, (task) => {
      const named = findEnvVariableNames([task.Env, task.Config, task.Templates]);
      const readsTuning = (task.Templates ?? [])
        .flatMap(({ EmbeddedTmpl = "" }) => listNomadVariableReads(EmbeddedTmpl))
        .some((path) => path === undefined || path.includes(getTuningVariablePath("worker")));
      const keys = [...WORKER_ONLY_KEYS]
        .filter((key) => named.has(key) && !(BINANCE_JOBS.includes(job.ID) && key.startsWith("BINANCE_")))
        .map(
          (key) => `sets ${key}: the same scheduler would run in a second process. Fix: set it in ${JOBS.worker} only`,
        );
      return [
        ...keys,
        readsTuning &&
          "reads the worker's tuning, or a variable whose path is not written out: " +
            "the worker's schedulers could run in a second process. Fix: read other variables, each by its literal path",
      ];
    });
  },
};

/** Guardrail: a job's templates read only that job's Nomad variables and secrets, each by its literal path. */
export const readsOnlyOwnVariablesRule: JobRule = {
  id: "own-variables",
  rule: "A job's templates read only its own Nomad variables and secrets, each by its literal path",
  waivable: true,
  defects: [
    "the worker's tuning in the API",
    "the worker's tuning in a job that is no service of the app",
    "a variable of another namespace",
    "a path that is not written out",
    "a list of variables",
    "another job's secrets",
    "a check for another job's secrets",
  ],
  check: (job, catalog = SECRETS) => {
    const service = APP_SERVICES.find((name) => JOB_NAME_BY_APP_SERVICE[name] === job.ID);
    const secrets = catalog.filter(({ readers }) => readers.some((reader) => reader === job.ID));
    const own = [
      ...(service ? listReadableVariablePaths(service) : []),
      ...new Set(secrets.map(({ path }) => getSecretVariablePath(path))),
    ];
    return checkEachTask(job, (task) =>
      (task.Templates ?? []).flatMap((template) =>
        listNomadVariableReads(template.EmbeddedTmpl ?? "")
          // Nomad lets every job read the variables below nomad/jobs/ID.
          .filter((path) => !own.some((it) => it === path) && !`${path}/`.startsWith(`nomad/jobs/${job.ID}/`))
          .map(
            (path) =>
              `template ${template.DestPath} reads ` +
              `${path === undefined ? "variables without naming their path" : `variable ${path}`}: ` +
              `another service's settings could start that service's scheduled work in this job too, and this job may not read its secrets. ` +
              `Fix: read ${own.length ? own.map((p) => `"${p}"`).join(" or ") : `"nomad/jobs/${job.ID}"`}`,
          ),
      ),
    );
  },
};
