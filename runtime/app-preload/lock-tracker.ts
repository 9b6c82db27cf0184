/** Records which ingest locks this process holds, from its requests to Convex. The app's locks name no holder. */
import { tryParseJson } from "../shared/http";
import type { IngestLock } from "../shared/ingest-locks";
import { formatMarketDataIngestionId, type AppStatusReport } from "../shared/work-report";

export type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>;
type Locks = Omit<AppStatusReport, "problems">;

/** The body of a Convex mutation. Convex's own client wraps the arguments in an array. */
interface Mutation {
  path: string;
  args: IngestLock | [IngestLock];
}

const LOCK_MUTATION = /^\{"path":"ingestion_runs:(startIfIdle|create|complete)"/;

export class IngestLockTracker {
  /** The newest ingestion run that this process started, by source and feed, and whether it still holds its lock. */
  private readonly runs = new Map<string, { id: string; ingest: string; isHeld: boolean }>();
  private readonly requests = new Set<IngestLock>();

  /** @param save Persists this process's ingest locks after each change. If it throws, no lock is requested. */
  constructor(
    private readonly isWorker: boolean,
    private readonly save: (locks: Locks) => void,
  ) {}

  wrap(send: Fetch): Fetch {
    return (input, init) => {
      if (typeof init?.body !== "string" || !LOCK_MUTATION.test(init.body)) return send(input, init);
      const mutation: Mutation = JSON.parse(init.body);
      const [args] = [mutation.args].flat();
      if (mutation.path.endsWith(":complete")) return this.release(args.id, () => send(input, init));
      // Record ingestion runs that start outside the worker as manual, although several API routes label them as
      // scheduled. Replacing the worker releases the locks of all scheduled runs, and must not release these.
      if (!this.isWorker) args.trigger = "manual";
      return this.acquire(args, () => send(input, { ...init, body: JSON.stringify(mutation) }));
    };
  }

  private async acquire(request: IngestLock, send: () => Promise<Response>): Promise<Response> {
    try {
      this.requests.add(request);
      this.publish();
      const response = await send();
      const value = await readResult<IngestLock | { created: boolean; run: IngestLock }>(response);
      const run = value && ("created" in value ? value.created && value.run : value);
      if (run)
        this.runs.set([run.source_type, run.source_id, run.feed].join("/"), {
          id: run.id,
          ingest: formatMarketDataIngestionId(run),
          isHeld: true,
        });
      return response;
    } finally {
      this.requests.delete(request);
      this.publish();
    }
  }

  private async release(id: string, send: () => Promise<Response>): Promise<Response> {
    const found = [...this.runs].find(([, run]) => run.id === id);
    if (!found) return send();
    const [key, released] = found;
    let isReleased = false;
    try {
      const response = await send();
      isReleased = Boolean(await readResult(response));
      return response;
    } finally {
      // After one failed release, the app ends the ingest without trying to release its other locks.
      for (const run of this.runs.values()) if (!isReleased && run.ingest === released.ingest) run.isHeld = false;
      if (isReleased && this.runs.get(key) === released) this.runs.delete(key);
      this.publish();
    }
  }

  private publish(): void {
    const listIngests = (isHeld: boolean): string[] => [
      ...new Set([...this.runs.values()].filter((run) => run.isHeld === isHeld).map(({ ingest }) => ingest)),
    ];
    const acquiring = [...this.requests].map(({ source_type }) => source_type);
    this.save({ held: listIngests(true), dropped: listIngests(false), acquiring });
  }
}

export async function readResult<Value>(response: Response): Promise<Value | undefined> {
  return tryParseJson<{ value?: Value }>(await response.clone().text())?.value;
}
