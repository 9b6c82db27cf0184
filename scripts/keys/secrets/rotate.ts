/** Replaces secrets, and restarts exactly the jobs that read them, one replica at a time. */
import { type Secret, type SecretDeclarations, SECRETS, buildSecretCatalog } from "../../../contracts/secrets";
import { DECLARED_SERVICE_PREFIX } from "../../../contracts/declared-services";
import { DATA_PLANE_JOBS, JOB_RECORDS, type JobName, JOBS, listDeployedJobNames } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import { CommandInterrupted } from "../../command/errors";
import { pollUntil } from "../../command/poll";
import { restartCausesDowntime, MAX_RESTART_DOWNTIME } from "../../procedure/downtime";
import { runProcedure, type Procedure } from "../../procedure/runner";
import type { ProcedureStepSequence } from "../../procedure/step";
import { secretStoreName, type SecretStore } from "../../systems/secret-store";
import { formatDuration } from "../../command/format";
import { putSecrets } from "./fill";
import { readSecretPaths, computeSecretsState } from "./state";
import { requireSecretDerivationRule, generateSecretValue } from "./values";

/** The status of one desired replica of a job. */
export interface ReplicaStatus {
  /** Allocation id, or empty if Nomad has not placed the replica. */
  readonly id: string;
  /** Whether the allocation is running and its Consul checks, if any, pass. */
  readonly healthy: boolean;
}

/** The Nomad and Consul operations that a rolling restart needs. */
export interface JobRestarter {
  /** Returns one entry per desired replica, healthy or not. Empty if the job is not deployed. */
  listReplicas(job: JobName): Promise<readonly ReplicaStatus[]>;
  /** Returns whether a run of a periodic job is in progress. */
  isRunInProgress(job: JobName): Promise<boolean>;
  /** Stops an allocation. Nomad replaces it, and the replacement reads the current secrets. */
  stop(replica: string): Promise<void>;
  /** Returns the id of the allocation that holds the worker lease; undefined if nobody or the legacy host holds it. */
  leaseHolder(): Promise<string | undefined>;
  /** Forces a run of a periodic job, and waits until it ends. @throws Error if the run fails */
  runNow(job: JobName): Promise<void>;
  readonly clock: { /** Monotonic time in milliseconds. */ now(): number; wait(ms: number): Promise<void> };
}

/**
 * Order in which jobs are restarted. The worker is last, so that its replacement starts against a healthy API and
 * databases. Periodic jobs are omitted: they read their secrets at every run.
 */
const RESTART_ORDER: readonly JobName[] = JOB_RECORDS.filter(({ runs }) => runs !== "periodic")
  .map(({ job }) => job)
  .sort((a, b) => Number(a === JOBS.worker) - Number(b === JOBS.worker));

/** Returns the jobs to restart, in order. The operator's services use the data plane, and the app may use them. */
function orderForRestart(jobs: readonly JobName[]): JobName[] {
  const builtIn = RESTART_ORDER.filter((job) => jobs.includes(job));
  const stores = builtIn.filter((job) => DATA_PLANE_JOBS.includes(job));
  return [...new Set([...stores, ...jobs.filter((job) => job.startsWith(DECLARED_SERVICE_PREFIX)), ...builtIn])];
}
const isPeriodic = (job: JobName): boolean => orderForRestart([job]).length === 0;

/**
 * Maps each secret that holds a user name or key id to the secret that holds its password. User names are not rotated,
 * because that would create a second user and leave the old one active.
 */
const PASSWORD_FIELD_BY_USER_FIELD: Readonly<Record<string, string>> = {
  MINIO_ROOT_USER: "MINIO_ROOT_PASSWORD",
  AWS_ACCESS_KEY_ID: "AWS_SECRET_ACCESS_KEY",
  BACKUP_STORE_KEY_ID: "BACKUP_STORE_SECRET",
};

/** The secrets that can be rotated: all except derived values and user names. */
export const ROTATABLE_SECRETS: readonly Secret[] = SECRETS.filter(
  ({ field, origin }) => origin !== "derived" && !Object.hasOwn(PASSWORD_FIELD_BY_USER_FIELD, field),
);

/** Time allowed for a restarted job to become healthy. Long enough for Postgres and MinIO, with a margin. */
const HEALTHY_WITHIN_MS = 180_000;
const POLL_INTERVAL_MS = 1_000;

interface RestartOptions extends Pick<Procedure, "claim"> {
  readonly restarter: JobRestarter;
  readonly say: (line: string) => void;
}

interface RotateOptions extends RestartOptions {
  readonly env: Environment;
  readonly store: SecretStore;
  /** Supplies a secret's new value, or undefined to have it generated. */
  readonly given: (secret: Secret) => Promise<string | undefined>;
}

interface RotationResult {
  readonly written: readonly string[];
  readonly restarted: readonly JobName[];
  /** Periodic jobs that read a rotated secret. They are not restarted, and get the new value at their next run. */
  readonly scheduled: readonly JobName[];
}

/**
 * Resolves field names to secrets that can be rotated.
 * @throws Error that lists every unknown or non-rotatable field
 */
export function requireRotatableSecrets(fields: readonly string[], env: SecretDeclarations = {}): readonly Secret[] {
  const problems = fields.flatMap((field) => {
    const secret = buildSecretCatalog(env).find((one) => one.field === field);
    if (!secret)
      return [
        `unknown secret ${field}; choose from ${buildSecretCatalog(env)
          .map((one) => one.field)
          .join(", ")}`,
      ];
    if (secret.origin === "derived")
      return [
        `${field} is derived from other secrets: rotate ${field === "TIMESCALE_URL" ? "APP_DB_PASSWORD" : "INSTANCE_SECRET"} instead`,
      ];
    if (Object.hasOwn(PASSWORD_FIELD_BY_USER_FIELD, field))
      return [`${field} is a name, not a secret: rotate ${PASSWORD_FIELD_BY_USER_FIELD[field]}`];
    return [];
  });
  if (problems.length > 0)
    throw new Error(`nothing was done:\n${problems.map((problem) => `  ${problem}`).join("\n")}`);
  return [...new Set(fields)].map((field) => buildSecretCatalog(env).find((one) => one.field === field)!);
}

/**
 * Replaces the given secrets, and restarts the jobs that read them.
 * @throws Error if a secret is missing, the store refuses, or a job is not healthy in time. It names the jobs left for
 * `gvfx secrets restart`
 */
export async function rotateSecrets(fields: readonly string[], options: RotateOptions): Promise<RotationResult> {
  const { env, store, restarter, say } = options;
  const restart = new RollingRestart(options);
  let written: readonly string[] = [];
  let readers: readonly JobName[] = [];
  let backupPending = false;

  const write = async (values: Map<Secret, string>): Promise<void> => {
    written = await putSecrets(env, store, values);
    say(`written: ${written.join(", ")}`);
    readers = jobsReadingSecrets(
      env,
      buildSecretCatalog(env).filter(({ field }) => written.includes(field)),
    );
    backupPending = written.includes("BACKUP_KEY");
  };
  // Run the backup job now to switch the repository to the new BACKUP_KEY. Until then, restores need the old key.
  const runBackup = async (): Promise<void> => {
    backupPending = false;
    readers = readers.filter((job) => job !== JOBS.backup);
    say(`${JOBS.backup}: starting a run to change the key of the backup repositories`);
    await restarter.runNow(JOBS.backup);
  };
  const steps: ProcedureStepSequence = [
    async () => {
      const values = await prepareValues(fields, options);
      return [{ title: "write the new values", run: () => write(values) }];
    },
    () => restart.plan(readers),
    () => (backupPending ? [{ title: "run a backup", run: runBackup }] : []),
  ];
  const restarted = await restart.run(steps).catch((error: Error) => {
    if (backupPending)
      error.message += `\n${JOBS.backup} changes the key of its repositories at its next run; to run it now: nomad job periodic force ${JOBS.backup}`;
    throw error;
  });
  return { written, restarted, scheduled: readers.filter(isPeriodic) };
}

/**
 * Checks that the secrets exist, and that the jobs that read them are healthy.
 * @returns the secrets' new values
 */
async function prepareValues(
  fields: readonly string[],
  { env, store, restarter, given }: RotateOptions,
): Promise<Map<Secret, string>> {
  const secrets = requireRotatableSecrets(fields, env);
  const state = computeSecretsState(env, await readSecretPaths(store, env));
  const absent = secrets.filter(
    (secret) => state.secrets.find((one) => one.secret.field === secret.field)!.state !== "present",
  );
  if (absent.length > 0)
    throw new Error(
      `${absent.map(({ field }) => field).join(", ")} ${absent.length === 1 ? "is" : "are"} not in ${secretStoreName(env)} yet, or not readable, ` +
        `so there is nothing to rotate, and nothing was done. See which secrets are stored: gvfx secrets check`,
    );
  const following = buildSecretCatalog(env).filter(
    (other) =>
      other.origin === "derived" &&
      requireSecretDerivationRule(other).of.some((field) => secrets.some((secret) => secret.field === field)),
  );
  await requireHealthy(jobsReadingSecrets(env, [...secrets, ...following]), restarter);

  const values = new Map<Secret, string>();
  for (const secret of secrets) values.set(secret, (await given(secret)) ?? generateSecretValue(secret.field));
  return values;
}

/** Returns the jobs that read any of the secrets. */
function jobsReadingSecrets(env: Environment, secrets: readonly Secret[]): readonly JobName[] {
  return listDeployedJobNames(env, ({ job }) => secrets.some(({ readers }) => readers.includes(job)));
}

/**
 * Checks that every replica is healthy and no periodic run is in progress. Otherwise a restart could stop the last
 * healthy replica.
 */
async function requireHealthy(jobs: readonly JobName[], restarter: JobRestarter): Promise<void> {
  const unhealthy: string[] = [];
  for (const job of jobs.filter((one) => !isPeriodic(one)))
    if (!(await restarter.listReplicas(job)).every(({ healthy }) => healthy)) unhealthy.push(job);
  for (const job of jobs.filter(isPeriodic))
    if (await restarter.isRunInProgress(job))
      throw new Error(
        `a run of ${job} is in progress, and its secrets would change mid-run; nothing was done. Wait for it to finish: nomad job status ${job}`,
      );
  if (unhealthy.length > 0)
    throw new Error(
      `${unhealthy.join(", ")} ${unhealthy.length === 1 ? "is" : "are"} unhealthy, and a restart could stop the ` +
        `last healthy replica; nothing was done. See why: gvfx why ${unhealthy[0]}`,
    );
}

/**
 * Restarts jobs one replica at a time.
 * @returns the jobs that had replicas to restart
 * @throws Error if a job is not healthy in time, or Interrupted. Both name the remaining jobs
 */
export function restartJobs(jobs: readonly JobName[], options: RestartOptions): Promise<readonly JobName[]> {
  const restart = new RollingRestart(options);
  return restart.run([() => restart.plan(jobs)]);
}

interface Replica {
  readonly job: JobName;
  readonly id: string;
  /** The round of the rolling restart in which this replica is restarted, from 1 to `count`. */
  readonly round: number;
  readonly count: number;
}

const listJobs = (replicas: readonly Replica[]): JobName[] => orderForRestart(replicas.map(({ job }) => job));

/**
 * Restarts jobs in rounds, one replica of each job per round. Until the last round, a service has replicas with a
 * rotated secret's old value and replicas with the new one, so clients with either value can authenticate.
 */
class RollingRestart {
  private readonly replicas: Replica[] = [];

  constructor(private readonly options: RestartOptions) {}

  async plan(jobs: readonly JobName[]): Promise<ProcedureStepSequence> {
    const { restarter, say } = this.options;
    for (const job of orderForRestart(jobs)) {
      const replicas = await restarter.listReplicas(job);
      if (replicas.length === 0) say(`${job}: not running; it reads the new value when it starts`);
      for (const [index, { id }] of replicas.filter((replica) => replica.id !== "").entries())
        this.replicas.push({ job, id, round: index + 1, count: replicas.length });
    }
    // Sort by round, with the worker last. The sort is stable, so jobs keep their order within a round.
    this.replicas.sort((a, b) => Number(a.job === JOBS.worker) - Number(b.job === JOBS.worker) || a.round - b.round);
    return this.replicas.map(({ job, id, round, count }) => ({
      id,
      title: `restart ${job}`,
      downtime: restartCausesDowntime(job) ? { reason: `restart ${job}`, atMost: MAX_RESTART_DOWNTIME } : undefined,
      async run() {
        const isWorker = job === JOBS.worker;
        const took = await (isWorker
          ? handOverWorker(id, count, restarter)
          : replaceReplica(job, id, count, restarter));
        const which = count > 1 ? `replica ${round} of ${count} ` : "";
        say(`${job}: ${which}${isWorker ? "handed over" : "restarted"} (${formatDuration(took)})`);
      },
    }));
  }

  /**
   * Runs the steps of a rolling restart, and returns the restarted jobs.
   * @param steps must include the steps that the `plan` method returned
   */
  async run(steps: ProcedureStepSequence): Promise<readonly JobName[]> {
    const procedure: Procedure = {
      claim: this.options.claim,
      steps,
      onFailure: (step, error) => this.explainFailure(step, error),
      interruptMessage: "interrupted between two steps; nothing further was done",
    };
    await runProcedure(procedure, { trapInterrupt: this.options.say });
    return listJobs(this.replicas);
  }

  private explainFailure(step: string, error: Error): void {
    const index = this.replicas.findIndex(({ id }) => id === step);
    if (index < 0) return;
    const left = listJobs(this.replicas.slice(index));
    const interrupted = error instanceof CommandInterrupted;
    const advice = interrupted ? "Resume" : `See why: gvfx why ${this.replicas[index].job}; then resume`;
    throw new (interrupted ? CommandInterrupted : Error)(
      `${error.message}\nThe new values are stored. Not yet fully restarted: ${left.join(", ")}. ` +
        `${advice}: gvfx secrets restart ${left.join(" ")}`,
      { cause: error },
    );
  }
}

async function replaceReplica(job: JobName, id: string, count: number, restarter: JobRestarter): Promise<number> {
  return actAndWait(
    restarter,
    `${job} has fewer healthy replicas than before`,
    () => restarter.stop(id),
    async () => {
      const now = await restarter.listReplicas(job);
      return now.every((replica) => replica.id !== id && replica.healthy) && now.length >= count;
    },
  );
}

/**
 * Restarts a worker replica. If that replica held the worker lease, waits until its replacement has acquired the lease.
 */
async function handOverWorker(id: string, count: number, restarter: JobRestarter): Promise<number> {
  const held = (await restarter.leaseHolder()) === id;
  return actAndWait(
    restarter,
    held ? "no worker has acquired the lease" : `${JOBS.worker} has not restarted`,
    () => restarter.stop(id),
    async () => {
      const now = await restarter.listReplicas(JOBS.worker);
      const holder = await restarter.leaseHolder();
      return (
        now.length >= count &&
        now.every((replica) => replica.id !== id && replica.healthy) &&
        (!held || (holder !== undefined && holder !== id))
      );
    },
  );
}

/** Runs `act`, waits until `done` returns true, and returns the elapsed milliseconds. */
async function actAndWait(
  { clock }: JobRestarter,
  problem: string,
  act: () => Promise<void>,
  done: () => Promise<boolean>,
): Promise<number> {
  const began = clock.now();
  await act();
  if (!(await pollUntil(done, Boolean, { ms: HEALTHY_WITHIN_MS, everyMs: POLL_INTERVAL_MS, clock })))
    throw new Error(`timed out after ${HEALTHY_WITHIN_MS / 1_000} s: ${problem}`);
  return clock.now() - began;
}
