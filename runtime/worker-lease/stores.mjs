/**
 * The stores that the worker writes to, by its environment. The app never recovers from a first failure of its Postgres, and
 * starts no ingest while a run of the former worker counts as running (30 minutes). So the lease is taken only once both
 * stores answer, and its new holder ends those runs. A holder that gives the lease back ends its own worker's runs: the next
 * worker may be legacy's, which knows of no lease.
 */
import { connect } from "node:net";
import { call, parsed } from "./http.mjs";
import { describe } from "./log.mjs";

/** @typedef {import("./consul.mjs").Outcome} Outcome */
/** @typedef {Pick<import("./consul.mjs").Consul, "perform">} Lease */

const ANSWER_MS = 1_000;
/** Values that the app reads as off. */
const OFF = ["", "0", "false", "no", "off"];
/** Postgres, protocol 3.0: a connection begins with its length, the version and who it is. */
const [VERSION, USER] = [3 << 16, "user\0gvfx\0\0"];
/** Postgres, cannot_connect_now: it is starting, recovering or stopping. */
const NOT_YET = "C57P03\0";
/** The most that the app lists at once. */
const RUNS = 250;
/** A run that starts further ahead is not the new worker's: its own worker's clock was wrong. */
const MAX_CLOCK_SKEW_MS = 300_000;
/** Not "failed", after which the app asks the exchange for nothing for five minutes. */
const ABANDONED = "abandoned";
const ENDED = "ended by the worker's lease: its worker is gone";

/**
 * @param {Lease} lease
 * @param { { owner: string, environment: Readonly<Record<string, string | undefined>>, log: import("./log.mjs").Log }} parts
 * @returns {Lease} the same, for a worker with these stores
 */
export function withStores(lease, { owner, environment, log }) {
  const convex = (environment.CONVEX_URL ?? "").replace(/\/+$/, "");
  const inPostgres = Object.entries(environment).some(([key, value]) => /^TIMESCALE_.*_ENABLED$/.test(key) && !OFF.includes((value ?? "").trim().toLowerCase()));
  const postgres = inPostgres ? environment.TIMESCALE_URL : undefined;
  const waits = async () => (await Promise.all([postgres && postgresTrouble(postgres), convex && convexTrouble(convex)])).filter(Boolean).join("; ");
  /** Never rejects: runs that another worker left must not hold up this one. @param {string} whose */
  const end = (whose) => endRuns(convex, Date.now()).then(
    (ended) => { if (ended > 0) log("info", "runs-ended", `${ended} ingestion runs of ${whose} were closed`, { ended }); },
    (error) => log("warning", "runs-left", `ingestion runs of ${whose} could not be closed: ${describe(error)}. They may block ingestion for 30 minutes. Fix: gvfx data close-runs --on nomad`),
  );
  /** Whether runs may be our worker's. A lease that was refused is given back, too, while another holder's worker runs. */
  let had = false;
  return {
    async perform(effect) {
      // Our worker is dead by now, and no other can run yet.
      if (effect.type === "release" && had) {
        had = false;
        await Promise.race([end("this worker"), new Promise((resolve) => setTimeout(resolve, ANSWER_MS))]);
      }
      /** @type {Outcome} */
      const outcome = await lease.perform(effect);
      if (outcome.type === "observed" && outcome.owner === owner && outcome.holder === null) {
        const why = await waits();
        if (why) return { type: "observe-failed", why: `the worker is not started until its data stores respond: ${why}` };
      }
      if (outcome.type === "acquired" && convex) {
        had = true;
        void end("the previous worker");
      }
      return outcome;
    },
  };
}

/** @param {string} url */
async function convexTrouble(url) {
  try {
    const { status } = await call(`${url}/version`, { timeoutMs: ANSWER_MS }).answer;
    return status === 200 ? undefined : `Convex at ${url} answers with status ${status}`;
  } catch (error) {
    return `Convex at ${url}: ${describe(error)}`;
  }
}

/** As pg_isready does: any answer counts, except that Postgres is not ready. @param {string} url @returns {Promise<string | undefined>} */
function postgresTrouble(url) {
  const { hostname, port } = new URL(url);
  return new Promise((resolve) => {
    const socket = connect({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || 5432) });
    const end = (/** @type {string | undefined} */ why) => {
      socket.destroy();
      resolve(why === undefined ? undefined : `Postgres at ${hostname}: ${why}`);
    };
    socket.setTimeout(ANSWER_MS, () => end("no answer"));
    socket.once("connect", () => {
      const start = Buffer.alloc(8 + USER.length);
      start.writeInt32BE(start.length, 0);
      start.writeInt32BE(VERSION, 4);
      start.write(USER, 8, "latin1");
      socket.write(start);
    });
    socket.once("data", (answer) => end(answer.includes(NOT_YET) ? "it is starting or stopping" : undefined));
    socket.once("error", (error) => end(describe(error)));
    socket.once("close", () => end("it closed the connection"));
  });
}

/** Ends the scheduled runs that began before `now`, or far in the future: their worker is dead. @param {string} convex @param {number} now @returns {Promise<number>} how many */
async function endRuns(convex, now) {
  const ask = async (/** @type {"query" | "mutation"} */ kind, /** @type {string} */ path, /** @type {object} */ args) => {
    const body = JSON.stringify({ path, args, format: "json" });
    const { status, text } = await call(`${convex}/api/${kind}`, { method: "POST", body, timeoutMs: 5 * ANSWER_MS }).answer;
    const answer = parsed(text);
    if (status !== 200 || answer?.status !== "success") throw new Error(`${path}: ${answer?.errorMessage ?? `status ${status}`}`);
    return answer.value;
  };
  const { data } = await ask("query", "ingestion_runs:list", { source_type: "bingx", page_size: RUNS });
  const mayBeNew = (/** @type {number} */ startedAt) => !(startedAt < now || startedAt > now + MAX_CLOCK_SKEW_MS);
  const left = data.filter((/** @type {any} */ run) => run.status === "running" && run.trigger === "schedule" && !mayBeNew(Date.parse(run.started_at)));
  await Promise.all(left.map((/** @type {any} */ run) => ask("mutation", "ingestion_runs:complete", {
    id: run.id, status: ABANDONED, new_count: run.new_count ?? 0, updated_count: run.updated_count ?? 0, error_count: run.error_count ?? 0, error_summary: ENDED,
  })));
  return left.length;
}
