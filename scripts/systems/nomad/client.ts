/** Client for Nomad's cluster and job status. It uses stale reads, which work without a leader. */
import { z } from "zod";
import { DECLARED_JOB_PREFIX } from "../../../contracts/services";
import { findLastFinishedBatchJobRun } from "../../../runtime/guardian/declared-runs";
import { findLastFinishedPeriodicRuns, type FinishedPeriodicJobRun } from "../../../runtime/guardian/failed-runs";
import { findOomKills, formatOomKill, type OomKill } from "../../../runtime/guardian/oom-kills";
import type { SystemJobRollout } from "../../../runtime/shared/version-skew";
import { shareInFlight } from "../../command/concurrency";
import { settleAll } from "../../../runtime/shared/settle";
import { NomadApi, parseBody, type NomadEndpoint } from "./api";
import { allocationsSchema, deploymentSchema, nodesSchema, variableSchema, formatTaskEvent } from "./schemas";

export interface NomadServer {
  readonly name: string;
  readonly address: string;
  readonly alive: boolean;
  readonly leader: boolean;
}

export interface NomadNode {
  readonly name: string;
  readonly status: string;
  readonly eligible: boolean;
  readonly draining: boolean;
}

export interface NomadJob {
  readonly id: string;
  readonly type: "service" | "system" | "batch" | "sysbatch";
  readonly version: number;
  readonly stopped: boolean;
  readonly periodic: boolean;
  /** The task groups and their counts. The count does not apply to a system job. */
  readonly groups: readonly { readonly name: string; readonly count: number }[];
}

interface NomadTask {
  readonly name: string;
  readonly state: "pending" | "running" | "dead";
  readonly failed: boolean;
  readonly restarts: number;
  /** The task's last event, or its out-of-memory kill if it has not restarted since. */
  readonly lastEvent: string;
}

export interface NomadAllocation {
  readonly id: string;
  readonly jobId: string;
  readonly group: string;
  readonly version: number;
  readonly node: string;
  /** The scheduler's desired status: run, stop or evict. */
  readonly desired: string;
  readonly status: string;
  readonly tasks: readonly NomadTask[];
  readonly createdAt: number;
  /** Out-of-memory kills of the allocation's tasks. @default none */
  readonly oomKills?: readonly OomKill[];
}

const peersSchema = z.object({
  Members: z.array(z.object({ Name: z.string(), Addr: z.string(), Status: z.string() })),
});
const listSchema = z.array(z.object({ ID: z.string(), ParentID: z.string() }));
const jobSchema = z.object({
  ID: z.string(),
  Type: z.enum(["service", "system", "batch", "sysbatch"]),
  Version: z.number(),
  Stop: z.boolean(),
  Periodic: z.object({}).nullish(),
  TaskGroups: z.array(
    z.object({
      Name: z.string(),
      Count: z.number(),
      ShutdownDelay: z.number().nullish(),
      Update: z.object({ HealthyDeadline: z.number() }).nullish(),
      Tasks: z.array(z.object({ KillTimeout: z.number().nullish(), ShutdownDelay: z.number().nullish() })).nullish(),
    }),
  ),
});
const taskStateSchema = z.enum(["pending", "running", "dead"]);

export class NomadClient {
  private readonly api: NomadApi;
  private readonly read = shareInFlight(
    (path: string) => this.api.send(path),
    (path) => path,
  );

  constructor(endpoint: NomadEndpoint) {
    this.api = new NomadApi(endpoint);
  }

  /** Address of the leader; undefined when there is none. */
  async leader(): Promise<string | undefined> {
    const response = await this.api.send("/v1/status/leader");
    if (response.status === 500) return undefined;
    return z.string().parse(parseBody(response, "Nomad's leader")) || undefined;
  }

  /** Lists the servers in the responding server's gossip pool, and marks the leader if there is one. */
  async servers(): Promise<NomadServer[]> {
    const [leader, peers] = await settleAll([this.leader(), this.get("/v1/agent/members", "Nomad's servers")]);
    return peersSchema.parse(peers).Members.map(({ Name, Addr, Status }) => ({
      name: Name.replace(/\.[^.]*$/, ""),
      address: Addr,
      alive: Status === "alive",
      leader: leader?.startsWith(`${Addr}:`) ?? false,
    }));
  }

  /** Items of a variable; undefined when there is none. */
  async variable(path: string): Promise<Readonly<Record<string, string>> | undefined> {
    const response = await this.read(`/v1/var/${path}?stale`);
    if (response.status === 404) return undefined;
    return variableSchema.parse(parseBody(response, `Nomad's variable ${path}`)).Items;
  }

  async nodes(): Promise<NomadNode[]> {
    return nodesSchema.parse(await this.get("/v1/nodes?stale", "Nomad's nodes")).map((node) => ({
      name: node.Name,
      status: node.Status,
      eligible: node.SchedulingEligibility === "eligible",
      draining: node.Drain,
    }));
  }

  /** Returns the IDs of the namespace's jobs, excluding child jobs of periodic ones. */
  async jobIds(): Promise<string[]> {
    return listSchema
      .parse(await this.get(`/v1/jobs?stale`, "Nomad's jobs"))
      .filter(({ ParentID }) => ParentID === "")
      .map(({ ID }) => ID);
  }

  /** Returns a job's creation time; undefined if the job does not exist, or has been updated since. */
  async createdAt(id: string): Promise<Date | undefined> {
    const found = await this.api.read(`/v1/job/${encodeURIComponent(id)}?stale`, `Nomad's job ${id}`);
    const job = z.object({ Version: z.number(), SubmitTime: z.number() }).optional().parse(found);
    return job?.Version === 0 ? new Date(job.SubmitTime / 1e6) : undefined;
  }

  async job(id: string): Promise<NomadJob> {
    const job = jobSchema.parse(await this.get(`/v1/job/${encodeURIComponent(id)}?stale`, `Nomad's job ${id}`));
    return {
      id: job.ID,
      type: job.Type,
      version: job.Version,
      stopped: job.Stop,
      periodic: Boolean(job.Periodic),
      groups: job.TaskGroups.map(({ Name, Count }) => ({ name: Name, count: Count })),
    };
  }

  /** Reads what is needed to judge the versions that a system job's nodes run. */
  async rollout(id: string): Promise<SystemJobRollout> {
    const path = `/v1/job/${encodeURIComponent(id)}`;
    const [job, allocations, nodes, deployment] = await Promise.all([
      this.get(`${path}?stale`, `Nomad's job ${id}`),
      this.get(`${path}/allocations?stale`, `Nomad's allocations of ${id}`),
      this.get("/v1/nodes?stale", "Nomad's nodes"),
      this.get(`${path}/deployment?stale`, `Nomad's deployment of ${id}`),
    ]);
    return {
      job: jobSchema.parse(job),
      allocations: allocationsSchema.parse(allocations),
      nodes: nodesSchema.parse(nodes),
      deployment: deploymentSchema.nullable().parse(deployment) ?? undefined,
    };
  }

  /** Lists the namespace's allocations that have not been garbage collected. */
  async allocations(): Promise<NomadAllocation[]> {
    return (await this.listAllocations()).map((it) => {
      const oomKills = findOomKills(it);
      const causes = new Map(
        oomKills.filter(({ restarted }) => !restarted).map((kill) => [kill.task, formatOomKill(kill)]),
      );
      return {
        id: it.ID,
        jobId: it.JobID,
        group: it.TaskGroup,
        version: it.JobVersion,
        node: it.NodeName,
        desired: it.DesiredStatus,
        status: it.ClientStatus,
        createdAt: it.CreateTime,
        tasks: Object.entries(it.TaskStates ?? {}).map(([name, state]) => ({
          name,
          state: taskStateSchema.parse(state.State),
          failed: state.Failed,
          restarts: state.Restarts,
          lastEvent: causes.get(name) ?? state.Events?.map(formatTaskEvent).at(-1) ?? "",
        })),
        ...(oomKills.length > 0 && { oomKills }),
      };
    });
  }

  /** Returns the most recent finished run of each of the given periodic jobs. */
  async lastRuns(jobs: readonly string[]): Promise<FinishedPeriodicJobRun[]> {
    const allocations = await this.listAllocations();
    return jobs.flatMap((job) =>
      job.startsWith(DECLARED_JOB_PREFIX)
        ? findLastFinishedBatchJobRun(job, allocations, Date.now())
        : findLastFinishedPeriodicRuns(allocations, [job]),
    );
  }

  private async listAllocations(): Promise<z.infer<typeof allocationsSchema>> {
    return allocationsSchema.parse(await this.get(`/v1/allocations?stale&task_states=true`, "Nomad's allocations"));
  }

  /** Restarts an allocation's tasks in place. */
  async restartAllocation(id: string): Promise<void> {
    parseBody(
      await this.api.send(`/v1/client/allocation/${id}/restart`, { method: "POST", body: {} }),
      `restarting allocation ${id.slice(0, 8)}`,
    );
  }

  /** The tail of a task's log, even after it has stopped; undefined when Nomad no longer has it. */
  async taskLog(
    allocation: string,
    task: string,
    stream: "stdout" | "stderr",
    bytes: number,
  ): Promise<string | undefined> {
    const response = await this.api.send(
      `/v1/client/fs/logs/${allocation}?task=${encodeURIComponent(task)}&type=${stream}&plain=true&origin=end&offset=${bytes}`,
    );
    return response.status === 200 ? response.text : undefined;
  }

  private async get(path: string, what: string): Promise<unknown> {
    return parseBody(await this.read(path), what);
  }
}
