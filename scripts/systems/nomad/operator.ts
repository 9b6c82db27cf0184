/** Operator actions in Nomad: registering and stopping jobs, draining nodes and transferring leadership. */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { UnexpectedResponse, type HttpResponse } from "../http";
import { NomadApi, parseBody, type NomadEndpoint, type NomadRequest } from "./api";
import { allocationsSchema, nodesSchema } from "./schemas";
import { quoteServerText } from "../../command/plain-text";

/** A job in Nomad's JSON format. Only the fields that failure drills modify are typed; others pass through. */
export interface RegisteredJob {
  readonly ID: string;
  readonly Name: string;
  readonly Meta?: Readonly<Record<string, string>> | null;
  readonly Stop?: boolean;
  readonly TaskGroups: readonly RegisteredTaskGroup[];
  readonly [key: string]: unknown;
}
interface RegisteredTaskGroup {
  readonly Name: string;
  readonly Count: number;
  readonly Tasks: readonly RegisteredTask[];
  readonly [key: string]: unknown;
}
export interface RegisteredTask {
  readonly Name: string;
  readonly Env?: Readonly<Record<string, string>> | null;
  readonly Config: Readonly<Record<string, unknown>>;
  readonly [key: string]: unknown;
}

const peersSchema = z.object({ Servers: z.array(z.object({ ID: z.string(), Node: z.string(), Leader: z.boolean() })) });
const stubsSchema = z.array(z.object({ ID: z.string() }));
const statusSchema = z.object({ Status: z.string() });

/** How long to retry without a leader: the duration of an election, plus a margin. */
const ELECTION_TIMEOUT = Duration.seconds(30);
/** Deadline of a node drain, longer than the shutdown time of any job that a failure drill drains. */
const DRAIN_DEADLINE = Duration.minutes(2);

export class NomadOperatorClient {
  private readonly api: NomadApi;

  constructor(endpoint: NomadEndpoint) {
    this.api = new NomadApi({ leaderTimeout: ELECTION_TIMEOUT, ...endpoint });
  }

  /** Returns a job's specification; undefined if it does not exist or was purged. */
  async job(id: string): Promise<RegisteredJob | undefined> {
    const response = await this.api.send(`/v1/job/${id}`);
    return response.status === 404 ? undefined : (this.read(response, `job ${id}`) as RegisteredJob);
  }

  /** Registers a job, starting it if it was stopped. @throws UnexpectedResponse with Nomad's explanation */
  async register(job: RegisteredJob): Promise<void> {
    await this.call(`registering ${job.ID}`, "/v1/jobs", "PUT", { Job: { ...job, Stop: false } });
  }

  async deregister(id: string, purge: boolean, { skipShutdownDelay = false } = {}): Promise<void> {
    const query = `purge=${purge}${skipShutdownDelay ? "&no_shutdown_delay=true" : ""}`;
    const response = await this.api.send(`/v1/job/${id}?${query}`, { method: "DELETE" });
    if (response.status !== 404) this.read(response, `stopping ${id}`);
  }

  /** Sets a task group's count. @throws UnexpectedResponse with Nomad's explanation */
  async scale(id: string, group: string, count: number): Promise<void> {
    await this.call(`scaling ${id}`, `/v1/job/${id}/scale`, "PUT", {
      Count: count,
      Target: { Group: group },
      Message: "drill",
    });
  }

  async stopAllocation(id: string): Promise<void> {
    await this.call(`stopping allocation ${id.slice(0, 8)}`, `/v1/allocation/${id}/stop`, "PUT", {});
  }

  /** Sends a signal to all tasks of an allocation. */
  async signalAllocation(id: string, signal: NodeJS.Signals): Promise<void> {
    await this.call(`signalling allocation ${id.slice(0, 8)}`, `/v1/client/allocation/${id}/signal`, "POST", {
      Signal: signal,
    });
  }

  /** Restarts an allocation's tasks in place. */
  async restartAllocation(id: string): Promise<void> {
    await this.call(`restarting allocation ${id.slice(0, 8)}`, `/v1/client/allocation/${id}/restart`, "POST", {
      AllTasks: true,
    });
  }

  /** Lists the running allocations, except those that their deployment has marked unhealthy. */
  async running(): Promise<readonly { readonly id: string; readonly job: string; readonly node: string }[]> {
    const all = allocationsSchema.parse(await this.call("Nomad's allocations", "/v1/allocations"));
    return all
      .filter(
        ({ ClientStatus, DesiredStatus, DeploymentStatus }) =>
          ClientStatus === "running" && DesiredStatus === "run" && DeploymentStatus?.Healthy !== false,
      )
      .map(({ ID, JobID, NodeName }) => ({ id: ID, job: JobID, node: NodeName }));
  }

  /** Returns a job's non-terminal allocations with desired status "run", and whether each is actually running. */
  async desiredAllocations(id: string): Promise<readonly { readonly id: string; readonly runs: boolean }[]> {
    const all = allocationsSchema.parse(await this.call(`allocations of ${id}`, `/v1/job/${id}/allocations`));
    return all
      .filter(
        ({ DesiredStatus, ClientStatus }) =>
          DesiredStatus === "run" && ["pending", "running", "unknown"].includes(ClientStatus),
      )
      .map(({ ID, ClientStatus, DeploymentStatus }) => ({
        id: ID,
        runs: ClientStatus === "running" && DeploymentStatus?.Healthy !== false,
      }));
  }

  /** Runs a periodic job now. @returns the child job's ID */
  async forcePeriodic(id: string): Promise<string> {
    const before = new Set(await this.listRuns(id));
    await this.call(`running ${id}`, `/v1/job/${id}/periodic/force`, "POST", {});
    const run = (await this.listRuns(id)).find((one) => !before.has(one));
    if (run === undefined) throw new Error(`${id} was not run: another run is still in progress`);
    return run;
  }

  private async listRuns(id: string): Promise<readonly string[]> {
    return stubsSchema
      .parse(await this.call(`runs of ${id}`, `/v1/jobs?prefix=${encodeURIComponent(`${id}/periodic-`)}`))
      .map(({ ID }) => ID);
  }

  /** The status of a batch job. */
  async batchStatus(id: string): Promise<"pending" | "complete" | "failed"> {
    const job = statusSchema.parse(await this.call(`run ${id}`, `/v1/job/${encodeURIComponent(id)}`));
    if (job.Status !== "dead") return "pending";
    // Read the allocations only after the job's status shows that it has ended, so that their statuses are final.
    const allocations = allocationsSchema.parse(
      await this.call(`run ${id}`, `/v1/job/${encodeURIComponent(id)}/allocations`),
    );
    return allocations.some(({ ClientStatus }) => ClientStatus === "complete") ? "complete" : "failed";
  }

  /** Status of a job's newest deployment; undefined when it never had one. */
  async deployment(id: string): Promise<string | undefined> {
    return statusSchema.nullable().parse((await this.call(`deployment of ${id}`, `/v1/job/${id}/deployment`)) ?? null)
      ?.Status;
  }

  /** Lists the Raft peers with their IDs and names, and marks the leader. */
  async servers(): Promise<readonly { readonly id: string; readonly name: string; readonly leader: boolean }[]> {
    return peersSchema
      .parse(await this.call("Nomad's servers", "/v1/operator/raft/configuration"))
      .Servers.map(({ ID, Node, Leader }) => ({ id: ID, name: Node.replace(/\.[^.]*$/, ""), leader: Leader }));
  }

  async transferLeadership(raftId: string): Promise<void> {
    await this.call("moving Nomad's leadership", `/v1/operator/raft/transfer-leadership?id=${raftId}`, "PUT", {});
  }

  /** Drains all allocations except those of system jobs from a node, and marks it ineligible. */
  async drain(node: string): Promise<void> {
    await this.setDrain(node, {
      DrainSpec: { Deadline: DRAIN_DEADLINE.nanoseconds, IgnoreSystemJobs: true },
      MarkEligible: false,
    });
  }

  /** Cancels a node's drain and marks it eligible. */
  async open(node: string): Promise<void> {
    await this.setDrain(node, { DrainSpec: null, MarkEligible: true });
  }

  /** Re-enables scheduling on nodes that an interrupted drill left draining or ineligible. @returns their names */
  async restoreEligibility(names: readonly string[]): Promise<readonly string[]> {
    const nodes = nodesSchema.parse(await this.call("Nomad's nodes", "/v1/nodes?stale"));
    const closed = nodes
      .filter(
        ({ Name, Drain, SchedulingEligibility }) =>
          names.includes(Name) && (Drain || SchedulingEligibility === "ineligible"),
      )
      .map(({ Name }) => Name);
    for (const name of closed) await this.open(name);
    return closed;
  }

  /** Marks a node ineligible; its allocations keep running. */
  async close(node: string): Promise<void> {
    await this.call(`closing ${node}`, `/v1/node/${await this.nodeId(node)}/eligibility`, "PUT", {
      Eligibility: "ineligible",
    });
  }

  private async setDrain(node: string, body: object): Promise<void> {
    await this.call(`draining ${node}`, `/v1/node/${await this.nodeId(node)}/drain`, "PUT", body);
  }

  private async nodeId(name: string): Promise<string> {
    const node = nodesSchema
      .parse(await this.call("Nomad's nodes", "/v1/nodes?stale"))
      .find(({ Name }) => Name === name);
    if (!node) throw new Error(`Nomad has no client node named ${name}; see: npm run gvfx -- status`);
    return node.ID;
  }

  /** Parses a response body. @throws UnexpectedResponse with Nomad's explanation */
  private read(response: HttpResponse, what: string): unknown {
    const explanation = response.status >= 400 && response.text.trim().slice(0, 300);
    if (explanation) throw new UnexpectedResponse(response.status, what, quoteServerText(explanation));
    return parseBody(response, what);
  }

  private async call(what: string, path: string, method?: NomadRequest["method"], body?: unknown): Promise<unknown> {
    return this.read(await this.api.send(path, { method, body }), what);
  }
}
