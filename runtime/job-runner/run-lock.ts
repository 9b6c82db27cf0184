/** A Postgres advisory lock between a job's runs. Nomad's prohibit_overlap covers neither a forced run nor a lost node. */
import { setTimeout as sleep } from "node:timers/promises";

interface Session {
  unsafe(query: string, values?: unknown[]): Promise<{ locked?: boolean }[]>;
}
declare const Bun: { SQL: new (options: object) => { reserve(): Promise<Session> } };

const POLL_MS = 2_000;
/** A holder that cannot reach Postgres gives up well before Postgres frees its lock. */
const HOLDER_TIMEOUT_MS = 30_000;
const SERVER_TIMEOUT_MS = 90_000;

/** Waits for the lock, and holds it until the process exits. */
export async function acquireRunLock(url: string, job: string, onLost: () => void): Promise<void> {
  let isHeld = false;
  const session = await new Bun.SQL({ url, max: 1, onclose: () => isHeld && onLost() }).reserve();
  await session.unsafe(`SET idle_session_timeout = ${SERVER_TIMEOUT_MS}`);
  for (let attempt = 0; ; attempt++) {
    const [{ locked }] = await session.unsafe("SELECT pg_try_advisory_lock(hashtextextended($1, 0)) AS locked", [job]);
    if (locked) break;
    if (attempt === 0) console.error("gvfx: waiting for the previous run");
    await sleep(POLL_MS);
  }
  isHeld = true;
  const deadline = setTimeout(onLost, HOLDER_TIMEOUT_MS);
  setInterval(() => session.unsafe("SELECT 1").then(() => deadline.refresh(), onLost), POLL_MS);
}
