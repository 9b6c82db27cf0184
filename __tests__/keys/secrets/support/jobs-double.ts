import { JOBS, type JobName } from "../../../../contracts/services";
import type { JobRestarter, ReplicaStatus } from "../../../../scripts/keys/secrets/rotate";

/** Double of a cluster that replaces a stopped replica, which becomes healthy after a delay. */
export class JobsDouble implements JobRestarter {
  private time = 0;
  private placed = 0;
  readonly stopped: string[] = [];
  readonly ranNow: JobName[] = [];
  /** Replicas by job, each with the time at which it becomes healthy. */
  readonly copiesOf = new Map<JobName, { id: string; healthyAt: number }[]>();
  holder: string | undefined;
  /** A job whose new replicas never become healthy. */
  broken: JobName | undefined;
  /** The lowest number of healthy replicas that each job had. */
  readonly fewest = new Map<JobName, number>();

  constructor(counts: Partial<Record<JobName, number>>) {
    for (const [job, count = 0] of Object.entries(counts))
      this.copiesOf.set(
        job as JobName,
        Array.from({ length: count }, () => ({ id: this.nextId(job), healthyAt: 0 })),
      );
    this.holder = this.copiesOf.get(JOBS.worker)?.[0].id;
  }

  private nextId(job: string): string {
    this.placed += 1;
    return `${job}-${this.placed}`;
  }

  async listReplicas(job: JobName): Promise<readonly ReplicaStatus[]> {
    const copies = (this.copiesOf.get(job) ?? []).map(({ id, healthyAt }) => ({ id, healthy: healthyAt <= this.time }));
    this.fewest.set(job, Math.min(this.fewest.get(job) ?? Infinity, copies.filter(({ healthy }) => healthy).length));
    return copies;
  }
  async stop(id: string): Promise<void> {
    const [job, copies] = [...this.copiesOf].find(([, all]) => all.some((copy) => copy.id === id))!;
    this.stopped.push(id);
    const fresh = { id: this.nextId(job), healthyAt: this.broken === job ? Infinity : this.time + 5_000 };
    this.copiesOf.set(job, [...copies.filter((copy) => copy.id !== id), fresh]);
    if (this.holder === id) this.holder = fresh.id;
  }
  async leaseHolder(): Promise<string | undefined> {
    return this.holder;
  }
  /** A periodic job with a run in progress. */
  busy: JobName | undefined;
  async isRunInProgress(job: JobName): Promise<boolean> {
    return this.busy === job;
  }
  async runNow(job: JobName): Promise<void> {
    this.ranNow.push(job);
  }
  readonly clock = { now: () => this.time, wait: async (ms: number) => void (this.time += ms) };
}
