/** Reads sizes, row counters and memory use from a running lab. */
import { APP_DATABASE, toConvexDatabaseName } from "../../../constructs/jobs/postgres";
import { containerName } from "../../constructs/names";
import { isEnvFlagEnabled, POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { CONVEX_BUCKETS, JOBS } from "../../../contracts/services";
import { hostVolume, volumeFolder } from "../../../contracts/volumes";
import type { Environment } from "../../../environments/schema";
import { runningTasks, type RunningTask } from "../../../scripts/health/logs-and-exec/tasks";
import type { ConvexInstance } from "../../../scripts/systems/convex/instance";
import { LabDockerClient } from "../../systems/docker";
import { connectToLabNomad } from "../../systems/clients";
import type { DiskAndMemoryUsageSample } from "./samples";

/** The job of each measured task. */
const JOB_BY_TASK = { convex: JOBS.convex, postgres: JOBS.postgres, api: JOBS.api, worker: JOBS.worker } as const;
/** Prints the container's memory statistics, with cgroup v2 or v1. */
const MEMORY_SCRIPT =
  'cat "/sys/fs/cgroup$(sed -n "s/^0:://p" /proc/self/cgroup)/memory.stat" 2>/dev/null || cat /sys/fs/cgroup/memory/memory.stat';

const engine = new LabDockerClient();
const engineOf = ({ node }: RunningTask): LabDockerClient => engine.inside(containerName(node.name));

/** Returns anonymous plus shared memory in bytes, from the text of a cgroup's memory.stat. */
export function parseMemoryStat(text: string): number {
  const [anonymous, shared] = [/^(?:anon|rss) (\d+)$/m, /^shmem (\d+)$/m].map((field) => Number(field.exec(text)?.[1]));
  if (Number.isNaN(anonymous + shared))
    throw new Error(`unexpected contents of the cgroup file memory.stat: ${text.slice(0, 100)}`);
  return anonymous + shared;
}

/** @throws Error if a measured job is not running, or a system does not respond */
export async function sampleDiskAndMemoryUsage(
  env: Environment,
  convex: ConvexInstance,
): Promise<DiskAndMemoryUsageSample> {
  const tasks = await listMeasuredTasks(env);
  const [postgres, worker] = ["postgres", "worker"].map((name) => tasks.find(({ task }) => task === name)!);
  /** Runs an SQL query whose rows are (name, number) pairs, and returns the numbers by name. */
  const select = async (database: string, sql: string): Promise<Record<string, number>> => {
    const psql = [
      "psql",
      "-U",
      "postgres",
      "-d",
      database,
      "-XAtc",
      `SELECT json_object_agg(name, value) FROM (${sql}) AS t (name, value)`,
    ];
    return JSON.parse((await engineOf(postgres).text(["exec", postgres.container, ...psql])).trim() || "{}");
  };
  const readCounter = async (column: string): Promise<Record<string, number>> => {
    const sql = `SELECT current_database() || '.' || relname, ${column} FROM pg_stat_user_tables`;
    return {
      ...(await select(APP_DATABASE, sql)),
      ...(await select(toConvexDatabaseName(env.dataPlane.convexInstance), sql)),
    };
  };
  const marketSwitch = await engineOf(worker).text([
    "exec",
    worker.container,
    "printenv",
    POSTGRES_STORAGE_FLAGS.marketData,
  ]);
  return {
    at: Date.now(),
    marketData: isEnvFlagEnabled(marketSwitch) ? "Postgres" : "Convex",
    databaseBytes: await select(
      "postgres",
      "SELECT datname, pg_database_size(oid) FROM pg_database WHERE NOT datistemplate",
    ),
    walBytes: (await select("postgres", "SELECT 'wal'::text, pg_current_wal_lsn() - '0/0'::pg_lsn")).wal,
    bucketBytes: await measureBuckets(env),
    insertedRows: await readCounter("n_tup_ins"),
    updatedRows: await readCounter("n_tup_upd"),
    documents: Object.fromEntries(await convex.counts()),
    tasks: Object.fromEntries(
      await Promise.all(tasks.map(async (task) => [`${task.task} on ${task.node.name}`, await inspectTask(task)])),
    ),
  };
}

async function listMeasuredTasks(env: Environment): Promise<RunningTask[]> {
  const allocations = await connectToLabNomad(env).allocations();
  return Object.entries(JOB_BY_TASK).flatMap(([name, job]) => {
    const found = runningTasks(allocations, env.nodes, job).filter(({ task }) => task === name);
    if (found.length === 0) throw new Error(`${job} is not running.\nFix: npm run gvfx -- lab status`);
    return found;
  });
}

async function inspectTask(task: RunningTask): Promise<DiskAndMemoryUsageSample["tasks"][string]> {
  const format = '{{.State.StartedAt}} {{index .Config.Labels "gvfx.double"}}';
  const inspected = await engineOf(task).text(["container", "inspect", "--format", format, task.container]);
  const [startedAt, double] = inspected.trim().split(" ");
  const stat = await engineOf(task).text(["exec", task.container, "sh", "-c", MEMORY_SCRIPT]);
  return { memoryBytes: parseMemoryStat(stat), startedAt, isDouble: double === "true" };
}

/** Returns the size of each of Convex's buckets on disk, including the versions of deleted objects. */
async function measureBuckets({ nodes, dataPlane }: Environment): Promise<Record<string, number>> {
  const { name, volumesRoot } = nodes.find((node) => node.name === dataPlane.node)!;
  const folder = volumeFolder(volumesRoot, hostVolume(JOBS.objectstore));
  const du = ["du", "-sb", ...Object.values(CONVEX_BUCKETS)];
  const lines = await engine.lines(["exec", "--workdir", folder, containerName(name), ...du]);
  return Object.fromEntries(lines.map((line) => line.split("\t")).map(([bytes, bucket]) => [bucket, Number(bytes)]));
}
