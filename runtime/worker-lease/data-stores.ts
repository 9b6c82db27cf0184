/**
 * Coordinates the worker lease with the worker's data stores, Postgres and Convex, whose URLs are in its environment
 * variables. The app never recovers if its first Postgres connection fails, so the lease is acquired only once both
 * stores respond. The app also starts no ingestion while a previous worker's ingestion run counts as running (30
 * minutes), so the new lease holder closes those runs. A holder also closes its own worker's runs before it releases
 * the lease, because the next worker may be a legacy worker without a lease program.
 */
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ProtocolEventWithoutTimestamp, LeaseClient } from "./consul";
import { sendHttpRequest } from "../shared/http";
import type { LeaseLogger } from "./log";
import { describeError } from "../shared/errors";
import {
  markIngestionRunAbandoned,
  listRecentIngestionRuns,
  WORKER_INGESTION_TRIGGER_TYPES,
} from "../shared/ingest-locks";

const STORE_TIMEOUT_MS = 1_000;
/** Values that the app interprets as false in an environment flag. */
const DISABLED_VALUES = ["", "0", "false", "no", "off"];
/** Fields that follow the length in a Postgres startup message: protocol version 3.0, and the user name. */
const [POSTGRES_PROTOCOL_VERSION, STARTUP_PARAMETERS] = [3 << 16, "user\0gvfx\0\0"];
/** Error field of SQLSTATE 57P03, which means that Postgres is starting, recovering or shutting down. */
const CANNOT_CONNECT_NOW = "C57P03\0";
/**
 * Clock skew tolerance. An ingestion run whose start time is further in the future is attributed to a previous worker
 * with a wrong clock, not to the new worker.
 */
const MAX_CLOCK_SKEW_MS = 300_000;
const CLOSED_RUN_SUMMARY = "ended by the worker's lease: its worker is gone";

/** Wraps a lease client so that it waits for the data stores before acquiring, and closes abandoned ingestion runs. */
export function withDataStoreChecks(
  lease: LeaseClient,
  {
    owner,
    environment,
    log,
  }: { owner: string; environment: Readonly<Record<string, string | undefined>>; log: LeaseLogger },
): LeaseClient {
  const convex = (environment.CONVEX_URL ?? "").replace(/\/+$/, "");
  const usesPostgres = Object.entries(environment).some(
    ([key, value]) =>
      /^TIMESCALE_.*_ENABLED$/.test(key) && !DISABLED_VALUES.includes((value ?? "").trim().toLowerCase()),
  );
  const postgres = usesPostgres ? environment.TIMESCALE_URL : undefined;
  const findStoreProblems = async () =>
    (await Promise.all([postgres && findPostgresProblem(postgres), convex && findConvexProblem(convex)]))
      .filter(Boolean)
      .join("; ");
  /** Closes abandoned ingestion runs. Never rejects, because leftover runs must not delay this worker. */
  const closeRuns = (whose: string) =>
    closeAbandonedRuns(convex, Date.now()).then(
      (ended) => {
        if (ended > 0) log("info", "runs-ended", `${ended} ingestion runs of ${whose} were closed`, { ended });
      },
      (error) =>
        log(
          "warning",
          "runs-left",
          `ingestion runs of ${whose} could not be closed: ${describeError(error)}. They may block ingestion for 30 minutes. Fix: gvfx data close-runs --on nomad`,
        ),
    );
  /**
   * Whether this program acquired the lease, in which case unfinished ingestion runs may belong to its own worker. A
   * release request alone does not show this, because one is also sent after a refused acquisition, while another
   * worker runs.
   */
  let heldLease = false;
  return {
    async perform(effect) {
      // Closing all unfinished ingestion runs is safe here: this program's worker is dead, and no other can start
      // before the lease is released.
      if (effect.type === "release" && heldLease) {
        heldLease = false;
        await Promise.race([closeRuns("this worker"), sleep(STORE_TIMEOUT_MS)]);
      }
      const outcome: ProtocolEventWithoutTimestamp = await lease.perform(effect);
      if (outcome.type === "observed" && outcome.owner === owner && outcome.holder === null) {
        const why = await findStoreProblems();
        if (why)
          return { type: "observe-failed", why: `the worker is not started until its data stores respond: ${why}` };
      }
      if (outcome.type === "acquired" && convex) {
        heldLease = true;
        void closeRuns("the previous worker");
      }
      return outcome;
    },
  };
}

async function findConvexProblem(url: string) {
  try {
    const { status } = await sendHttpRequest(`${url}/version`, { timeoutMs: STORE_TIMEOUT_MS });
    return status === 200 ? undefined : `Convex at ${url} answers with status ${status}`;
  } catch (error) {
    return `Convex at ${url}: ${describeError(error)}`;
  }
}

/** Probes Postgres as pg_isready does: any response except "not ready" is healthy. Returns the problem, if any. */
function findPostgresProblem(url: string): Promise<string | undefined> {
  // Never quote the URL, because it contains the password.
  if (!URL.canParse(url))
    return Promise.resolve(
      "TIMESCALE_URL is not a valid URL. Fix: correct it, and percent-encode special characters in its password",
    );
  const { hostname, port } = new URL(url);
  return new Promise((resolve) => {
    const socket = connect({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || 5432) });
    const end = (why: string | undefined) => {
      socket.destroy();
      resolve(why === undefined ? undefined : `Postgres at ${hostname}: ${why}`);
    };
    socket.setTimeout(STORE_TIMEOUT_MS, () => end("no answer"));
    socket.once("connect", () => {
      const start = Buffer.alloc(8 + STARTUP_PARAMETERS.length);
      start.writeInt32BE(start.length, 0);
      start.writeInt32BE(POSTGRES_PROTOCOL_VERSION, 4);
      start.write(STARTUP_PARAMETERS, 8, "latin1");
      socket.write(start);
    });
    socket.once("data", (answer) =>
      end(answer.includes(CANNOT_CONNECT_NOW) ? "it is starting or stopping" : undefined),
    );
    socket.once("error", (error) => end(describeError(error)));
    socket.once("close", () => end("it closed the connection"));
  });
}

/**
 * Closes the ingestion runs of dead workers: those that started before `now`, or far in the future. Returns
 * the number of closed runs.
 */
async function closeAbandonedRuns(convex: string, now: number): Promise<number> {
  const data = await listRecentIngestionRuns(convex, { source_type: "bingx" });
  const mayBeNew = (startedAt: number) => !(startedAt < now || startedAt > now + MAX_CLOCK_SKEW_MS);
  const abandoned = data.filter(
    (run) =>
      run.status === "running" &&
      WORKER_INGESTION_TRIGGER_TYPES.includes(run.trigger) &&
      !mayBeNew(Date.parse(run.started_at)),
  );
  await Promise.all(abandoned.map((run) => markIngestionRunAbandoned(convex, run, CLOSED_RUN_SUMMARY)));
  return abandoned.length;
}
