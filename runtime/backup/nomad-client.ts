/** Nomad requests of the backup's tasks, and the loop that repeats them. */
import { setTimeout as sleep } from "node:timers/promises";
import { describeError, sendHttpRequest } from "../guardian/http";
import type { NomadAccess } from "./run";

const POLL_INTERVAL_MS = 1_000;
/** Delay before a failed action is retried. Long enough for the rate limits of the alert destinations. */
const RETRY_DELAY_MS = 5_000;
/** Timeout of a Nomad request. Shorter than STREAM_STATUS_INTERVAL_MS, so that a lost request skips only one status update. */
const NOMAD_TIMEOUT_MS = 5_000;

/** The fields of an entry in Nomad's job list that the backup reads. */
export interface NomadJobListEntry {
  ID: string;
  ParentID: string;
  Status: string;
  Stop: boolean;
  JobSummary?: { Summary: Record<string, { Complete: number }> | null };
}

export class NomadClient {
  constructor(
    private readonly access: NomadAccess,
    private readonly namespace: string,
  ) {}

  async listJobs(prefix: string): Promise<NomadJobListEntry[]> {
    return JSON.parse(await this.request("GET", "jobs", { query: { prefix } }));
  }

  /** Returns the response's body. @throws Error unless Nomad answers 200 */
  async request(
    method: string,
    path: string,
    { query, body }: { query?: Record<string, string>; body?: unknown } = {},
  ): Promise<string> {
    const { socketPath, address, token } = this.access;
    const url = `${socketPath ? "http://nomad" : address}/v1/${path}?${new URLSearchParams({ namespace: this.namespace, ...query })}`;
    const { status, text } = await sendHttpRequest(url, {
      method,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
      socketPath,
      timeoutMs: NOMAD_TIMEOUT_MS,
    });
    if (status !== 200)
      throw new Error(
        `Nomad answered ${status} to ${method} ${path}${status === 403 ? ". Fix: deploy foundation, which grants that to the job" : ""}`,
      );
    return text;
  }
}

/** Runs `action` about once a second. Logs each new error once, after the words `failure`. */
export async function repeatForever(
  failure: string,
  action: () => Promise<void>,
  log: (message: string) => void,
): Promise<never> {
  for (let logged: string | undefined; ;) {
    const problem = await action().then(() => undefined, describeError);
    if (problem !== undefined && problem !== logged) log(`${failure}: ${problem}`);
    logged = problem;
    await sleep(problem === undefined ? POLL_INTERVAL_MS : RETRY_DELAY_MS);
  }
}
