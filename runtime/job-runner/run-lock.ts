/** Serializes a job's runs with a Postgres advisory lock. Nomad's prohibit_overlap misses forced or lost runs. */
import { setTimeout as sleep } from "node:timers/promises";
import type { PostgresSession } from "./session";

const POLL_MS = 2_000;
/**
 * Time without a response from Postgres after which the job runner treats its advisory lock as lost. Well below the
 * idle session timeout at which Postgres releases the lock.
 */
const HOLDER_TIMEOUT_MS = 30_000;
const SERVER_TIMEOUT_MS = 90_000;

/** Waits for the lock, and holds it until the process exits. */
export async function acquireRunLock(session: PostgresSession, job: string, onLost: () => void): Promise<void> {
  await session.unsafe(`SET idle_session_timeout = ${SERVER_TIMEOUT_MS}`);
  for (let attempt = 0; ; attempt++) {
    const [{ locked }] = await session.unsafe("SELECT pg_try_advisory_lock(hashtextextended($1, 0)) AS locked", [job]);
    if (locked) break;
    if (attempt === 0) console.error("gvfx: waiting for the previous run");
    await sleep(POLL_MS);
  }
  const deadline = setTimeout(onLost, HOLDER_TIMEOUT_MS);
  setInterval(() => session.unsafe("SELECT 1").then(() => deadline.refresh(), onLost), POLL_MS);
}
