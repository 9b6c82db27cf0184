/** The Nomad API client of the guardian and the backup. It authenticates with the task's workload identity. */
import { requireEnvVariable } from "./environment";
import { HttpStatusError, sendHttpRequest, tryParseJson, type HttpResponse } from "./http";
import type {
  Allocation,
  AllocationWithPorts,
  BlockedEvaluation,
  Deployment,
  Job,
  JobVersion,
  Node,
  NomadJobListEntry,
  NomadVariable,
} from "./nomad-types";

const DEFAULT_TIMEOUT_MS = 10_000;

export interface NomadConnection {
  /** Base URL of a Nomad agent. */
  address?: string;
  /** Unix socket of Nomad's Task API. Takes precedence over `address`. */
  socketPath?: string;
  /** The task's workload identity token. */
  token: string;
}

/** Reads the connection from the task's environment variables. */
export function readNomadConnection(): NomadConnection {
  const socketPath = process.env.NOMAD_UNIX_ADDR?.replace(/^unix:\/\//, "");
  const address = socketPath ? undefined : requireEnvVariable("NOMAD_ADDR");
  return { socketPath, address, token: requireEnvVariable("NOMAD_TOKEN") };
}

export function buildNomadRequest(
  { socketPath, address, token }: NomadConnection,
  path: string,
): { url: string; socketPath?: string; headers: Record<string, string> } {
  return {
    url: `${socketPath ? "http://localhost" : address}${path}`,
    socketPath,
    headers: { "x-nomad-token": token },
  };
}

export class NomadResponseError extends HttpStatusError {
  constructor(status: number, method: string, path: string) {
    super(
      status,
      `Nomad answered ${status} to ${method} ${path}${status === 403 ? ": the job's policy lacks this permission; deploy foundation" : ""}`,
    );
  }
}

export class NomadClient {
  constructor(
    private readonly connection: NomadConnection,
    private readonly namespace: string,
    private readonly timeoutMs: number = DEFAULT_TIMEOUT_MS,
  ) {}

  readVariable(path: string): Promise<NomadVariable | undefined> {
    return this.get(`/v1/var/${path}`);
  }

  /** @param cas the expected ModifyIndex, or 0 if the variable must not exist. A mismatch fails with status 409 */
  writeVariable(path: string, items: object, cas?: number): Promise<void> {
    const query = cas === undefined ? "" : `?cas=${cas}`;
    return this.send("PUT", `/v1/var/${path}${query}`, { Namespace: this.namespace, Path: path, Items: items });
  }

  deleteVariable(path: string): Promise<void> {
    return this.send("DELETE", `/v1/var/${path}`);
  }

  async listVariables(prefix: string, limit: number): Promise<{ Path: string }[]> {
    return (await this.get(`/v1/vars?prefix=${prefix}&per_page=${limit}`)) ?? [];
  }

  async listJobs(prefix: string): Promise<NomadJobListEntry[]> {
    return (await this.get(`/v1/jobs?prefix=${encodeURIComponent(prefix)}`)) ?? [];
  }

  /** Returns how many runs of a periodic job have no allocation yet. Does not need the `list-jobs` ACL capability. */
  async countPendingRuns(id: string): Promise<number> {
    const summary = await this.get<{ Children?: { Pending: number } }>(`/v1/job/${encodeURIComponent(id)}/summary`);
    return summary?.Children?.Pending ?? 0;
  }

  forcePeriodicRun(id: string): Promise<void> {
    return this.send("POST", `/v1/job/${encodeURIComponent(id)}/periodic/force`);
  }

  job(id: string): Promise<Job | undefined> {
    return this.get(`/v1/job/${encodeURIComponent(id)}`);
  }

  async allocations(id: string): Promise<Allocation[]> {
    return (await this.get<Allocation[]>(`/v1/job/${encodeURIComponent(id)}/allocations`)) ?? [];
  }

  /** Returns the allocations of the periodic jobs' runs. */
  async listPeriodicAllocations<Fields>(ids: readonly string[]): Promise<Fields[]> {
    return (
      (await this.get(`/v1/allocations?filter=${encodeURIComponent(`JobID matches "^(${ids.join("|")})/"`)}`)) ?? []
    );
  }

  /** Returns the evaluations of the periodic jobs' runs that no node can take. */
  async listBlockedRuns(ids: readonly string[]): Promise<BlockedEvaluation[]> {
    const filter = `JobID matches "^(${ids.join("|")})/" and Status == "blocked"`;
    return (await this.get(`/v1/evaluations?filter=${encodeURIComponent(filter)}`)) ?? [];
  }

  /** Stops one run of a periodic job, like `nomad job stop`. */
  stopRun(id: string): Promise<void> {
    return this.send("DELETE", `/v1/job/${encodeURIComponent(id)}`);
  }

  /** Returns the jobs' allocations whose tasks are not known to have ended. */
  async listAllocationsWithPorts(ids: readonly string[]): Promise<AllocationWithPorts[]> {
    const filter = `JobID matches "^(${ids.join("|")})(/|$)" and ClientStatus not matches "complete|failed"`;
    const path = `/v1/allocations?resources=true&filter=${encodeURIComponent(filter)}`;
    const allocations = await this.get<AllocationWithPorts[]>(path);
    if (!allocations) throw new NomadResponseError(404, "GET", path);
    return allocations;
  }

  async listNodes(): Promise<Node[]> {
    return (await this.get("/v1/nodes")) ?? [];
  }

  /**
   * Returns the nodes that are ready, eligible and not draining.
   * @param names Restricts the result to these nodes, for clusters that have other clients.
   */
  async listSchedulableNodes(names?: readonly string[]): Promise<Node[]> {
    return (await this.listNodes()).filter(
      ({ Name, Status, SchedulingEligibility, Drain }) =>
        Status === "ready" && SchedulingEligibility === "eligible" && !Drain && (!names || names.includes(Name)),
    );
  }

  /** Returns a job's latest deployment. */
  deployment(id: string): Promise<Deployment | undefined> {
    return this.get(`/v1/job/${encodeURIComponent(id)}/deployment`);
  }

  /** Returns a job's versions, newest first. */
  async versions(id: string): Promise<JobVersion[]> {
    return (await this.get<{ Versions?: JobVersion[] }>(`/v1/job/${encodeURIComponent(id)}/versions`))?.Versions ?? [];
  }

  /** Forces a job evaluation, like `nomad job eval -force-reschedule`. */
  evaluate(id: string): Promise<void> {
    return this.send("POST", `/v1/job/${encodeURIComponent(id)}/evaluate`, {
      JobID: id,
      Namespace: this.namespace,
      EvalOptions: { ForceReschedule: true },
    });
  }

  /** Stops an allocation. Nomad then places a replacement according to the job's scheduling rules. */
  stopAllocation(allocation: string): Promise<void> {
    return this.send("POST", `/v1/allocation/${allocation}/stop`, {});
  }

  /**
   * Reverts a job to an earlier version with a new deployment, like `nomad job revert`. After a previous revert the two
   * versions may be identical, and Nomad then creates a new version only if the current one is tagged. The current
   * version is therefore tagged during the revert.
   * @throws If the current version is not `from`, because another client has changed the job.
   */
  async revert(id: string, { from, to, tag }: { from: number; to: number; tag: string }): Promise<void> {
    const path = `/v1/job/${encodeURIComponent(id)}`;
    const untag = () => this.request("DELETE", `${path}/versions/${tag}/tag`);
    // Remove any tag left by a guardian that died during a revert.
    await untag();
    await this.send("POST", `${path}/versions/${tag}/tag`, {
      Version: from,
      Description: "failed deployment that Nomad did not retry",
    });
    try {
      await this.send("POST", `${path}/revert`, {
        JobID: id,
        JobVersion: to,
        EnforcePriorVersion: from,
      });
    } finally {
      await untag();
    }
  }

  /** Returns the JSON body of a GET request, or undefined if the resource does not exist. */
  private async get<T>(path: string): Promise<T | undefined> {
    const { status, text } = await this.request("GET", path);
    if (status === 404) return undefined;
    const body = status === 200 ? tryParseJson<T | null>(text) : undefined;
    // Nomad returns null as the deployment of a job that was never deployed.
    if (body === null && path.endsWith("/deployment")) return undefined;
    if (body === undefined || body === null) throw new NomadResponseError(status, "GET", path);
    return body;
  }

  private async send(method: string, path: string, body?: object): Promise<void> {
    const { status } = await this.request(method, path, JSON.stringify(body));
    if (status !== 200 && status !== 204) throw new NomadResponseError(status, method, path);
  }

  private request(method: string, path: string, body?: string): Promise<HttpResponse> {
    const query = `${path.includes("?") ? "&" : "?"}namespace=${encodeURIComponent(this.namespace)}`;
    const { url, ...options } = buildNomadRequest(this.connection, path + query);
    return sendHttpRequest(url, { ...options, method, body, timeoutMs: this.timeoutMs });
  }
}
