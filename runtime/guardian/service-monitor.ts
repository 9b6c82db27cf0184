/** Pages while a service of the environment's `services` is down, lacks replicas or keeps crashing. */
import { describeError } from "../shared/errors";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import type { NomadClient } from "../shared/nomad";
import type { Allocation, Job } from "../shared/nomad-types";
import { describeAllocationFailure } from "./allocations";
import type { ProcedureClaimTracker } from "./claims";
import type { ClockAndLogger } from "./clock-and-logger";
import { wasStoppedByNomad } from "./oom-kills";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { createThrottledCheck } from "./throttled-check";

/** Longer than Nomad takes to restart a task once, so that a fault which it repairs at once does not page. */
const DOWN_FOR_MS = 30_000;
/** Time for Nomad to replace one of several replicas, which may need a pull of the image. */
const DEGRADED_FOR_MS = 120_000;
const RESOLVE_AFTER_MS = 10_000;
/** A replica is in a crash loop if it has exited this often within this time. */
const CRASH_LOOP = { exits: 3, withinMs: 600_000 };
const TIMEOUT_MS = 5_000;

export interface MonitoredService {
  readonly name: string;
  /** ID of its Nomad job, and name of its Consul service. */
  readonly job: string;
  /** Whether Consul checks it. A service without a port is healthy while its tasks run. */
  readonly hasCheck: boolean;
}

interface Sources {
  readonly nomad: NomadClient;
  readonly consul: { readonly address: string; readonly token: string };
  readonly claims: ProcedureClaimTracker;
}

type Fault = Pick<AlertCondition, "severity" | "summary" | "delayMs">;
/** A fault, or the message that resolves the page. Undefined proves neither. */
type Judgement = Fault | string | undefined;

function isRunning({ ClientStatus, TaskStates }: Allocation): boolean {
  // A task that has ended without failing is a lifecycle hook.
  const tasks = Object.values(TaskStates ?? {}).filter(({ State, Failed }) => State !== "dead" || Failed);
  return ClientStatus === "running" && tasks.length > 0 && tasks.every(({ State }) => State === "running");
}

export class ServiceMonitor {
  /** The recent exits, by allocation, task and time. Nomad keeps only ten events of a task. `at` is by the steady clock. */
  private readonly exits = new Map<string, { job: string; version: number; replica: string; at: number }>();
  private readonly lastErrors = new Map<string, string>();
  /** Checks all services, unless a check is still running. */
  readonly check: () => Promise<void>;

  constructor(
    services: readonly MonitoredService[],
    private readonly sources: Sources,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
  ) {
    const checks = services.map((it) => createThrottledCheck([it.job], 0, runtime.steadyNow, () => this.report(it)));
    this.check = async () => void (await Promise.all(checks.map((check) => check())));
  }

  private async report(service: MonitoredService): Promise<void> {
    const { name, job } = service;
    const judgement = await this.judge(service).catch((error: unknown) => this.logOnce(job, error));
    if (judgement) this.lastErrors.delete(job);
    const faults = typeof judgement === "object" ? [judgement] : [];
    const conditions = faults.map((fault) => ({
      ...fault,
      summary: `The service ${name} ${fault.summary}. See: gvfx why ${job}`,
      facts: { service: name, job },
    }));
    this.pages.report(`service:${name}`, conditions, {
      kind: "service",
      resolveAfterMs: RESOLVE_AFTER_MS,
      describeRecovery: () => (typeof judgement === "string" ? judgement : undefined),
    });
  }

  private async judge({ name, job: id, hasCheck }: MonitoredService): Promise<Judgement> {
    const { nomad, claims } = this.sources;
    const job = await nomad.job(id);
    // The app stack purges the job of a removed block before the cutover stack updates the guardian.
    if (!job) return `No longer checked: the service ${name}, because Nomad does not have its job.`;
    // A restore keeps the writers of the app's data stopped until the operator starts them.
    if (job.Stop && claims.has("restore")) return undefined;
    if (job.Stop) return { severity: "critical", summary: "is stopped", delayMs: DOWN_FOR_MS };
    const [allocations, deployment] = await Promise.all([nomad.allocations(id), nomad.deployment(id)]);
    const needsCheck = hasCheck && allocations.some(isRunning);
    const passing = needsCheck
      ? await this.readPassingInstances(id).catch((error: unknown) => this.logOnce(id, error))
      : undefined;
    const fault = this.findFault(job, allocations, passing);
    if (!fault) return needsCheck && !passing ? undefined : `Resolved: the service ${name} is healthy`;
    // Give a deployment its deadline, but no more: one that cannot be placed never ends.
    const deadlineMs = Math.max(...job.TaskGroups.map(({ Update }) => (Update?.HealthyDeadline ?? 0) / 1e6));
    return deployment?.Status === "running" ? { ...fault, delayMs: deadlineMs + DOWN_FOR_MS } : fault;
  }

  /** @param passing IDs of the healthy instances in Consul, which contain their allocations' IDs. Undefined if unknown */
  private findFault(job: Job, allocations: Allocation[], passing: readonly string[] | undefined): Fault | undefined {
    const wanted = job.TaskGroups.reduce((sum, { Count }) => sum + Count, 0);
    const current = allocations
      .filter((it) => it.DesiredStatus === "run")
      .sort((a, b) => b.CreateIndex - a.CreateIndex);
    const healthy = current.filter((it) => isRunning(it) && (passing?.some((id) => id.includes(it.ID)) ?? true));
    const unhealthy = current.find((it) => !healthy.includes(it));
    const why = !unhealthy
      ? "Nomad has placed no further allocation"
      : `on ${unhealthy.NodeName}: ${isRunning(unhealthy) ? "its health check fails" : describeAllocationFailure(unhealthy)}`;
    const exits = this.countExits(job, allocations);
    if (exits >= CRASH_LOOP.exits) {
      const summary = `keeps crashing: it exited ${exits} times in ${CRASH_LOOP.withinMs / 60_000} minutes`;
      return { severity: "critical", summary: unhealthy ? `${summary} (${why})` : summary };
    }
    if (healthy.length >= wanted) return undefined;
    return healthy.length === 0
      ? { severity: "critical", summary: `is down (${why})`, delayMs: DOWN_FOR_MS }
      : {
          severity: "warning",
          summary: `has ${healthy.length} of ${wanted} healthy replicas (${why})`,
          delayMs: DEGRADED_FOR_MS,
        };
  }

  /** Returns the most exits that one replica of the job's current version has had recently, without Nomad stopping it. */
  private countExits({ ID: job, Version }: Job, allocations: readonly Allocation[]): number {
    const [now, steadyNow] = [this.runtime.now(), this.runtime.steadyNow()];
    for (const { ID, Name, JobVersion, TaskStates } of allocations)
      for (const [task, { Events, State, Failed }] of Object.entries(TaskStates ?? {}))
        Events?.forEach(({ Type, Time = 0 }, index) => {
          const key = `${ID} ${task} ${Time}`;
          const hasCompleted = State === "dead" && !Failed;
          if (Type !== "Terminated" || hasCompleted || wasStoppedByNomad(Events, index) || this.exits.has(key)) return;
          const at = steadyNow - Math.max(0, now - Time / 1e6);
          this.exits.set(key, { job, version: JobVersion, replica: Name, at });
        });
    for (const [key, { at }] of this.exits) if (steadyNow - at > CRASH_LOOP.withinMs) this.exits.delete(key);
    const recent = [...this.exits.values()].filter((it) => it.job === job && it.version === Version);
    return Math.max(0, ...recent.map(({ replica }) => recent.filter((it) => it.replica === replica).length));
  }

  private async readPassingInstances(service: string): Promise<string[]> {
    const { address, token } = this.sources.consul;
    const { status, text } = await sendHttpRequest(`${address}/v1/health/service/${service}`, {
      headers: { "x-consul-token": token },
      timeoutMs: TIMEOUT_MS,
    });
    const instances = tryParseJson<{ Service: { ID: string }; Checks: { Status: string }[] }[]>(text);
    if (status !== 200 || !Array.isArray(instances)) throw new Error(`Consul answered ${status}`);
    // Consul hides what the token may not read, as after foundation has been deployed without the last block.
    if (instances.length === 0) throw new Error("Consul lists no instance");
    return instances
      .filter(({ Checks }) => Checks.every(({ Status }) => Status === "passing"))
      .map(({ Service }) => Service.ID);
  }

  /** Only logs, because an outage of Nomad or Consul has its own page. */
  private logOnce(job: string, error: unknown): undefined {
    const reason = describeError(error);
    if (this.lastErrors.get(job) !== reason) this.runtime.log("warning", `${job} cannot be checked: ${reason}`);
    this.lastErrors.set(job, reason);
    return undefined;
  }
}
