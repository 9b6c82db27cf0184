/** Nomad API client with which the guardian reads and repairs the namespace's jobs, using its workload identity. */
import type { Allocation } from "./allocations";
import { sendHttpRequest, tryParseJson, type HttpResponse } from "./http";
import type { NomadConnection } from "./ledger";

const TIMEOUT_MS = 10_000;

export interface Job {
  ID: string;
  Type: string;
  Stop: boolean;
  Version: number;
  Constraints?: JobConstraint[] | null;
  TaskGroups: { Name: string; Count: number; Constraints?: JobConstraint[] | null }[];
}

export interface JobConstraint {
  LTarget: string;
  Operand: string;
  RTarget: string;
}

export interface Node {
  ID: string;
  Name: string;
  Status: string;
  SchedulingEligibility: string;
  Drain: boolean;
  ModifyIndex: number;
}

export interface Deployment {
  ID: string;
  Status: string;
  StatusDescription: string;
  JobVersion: number;
}

export interface JobVersion {
  Version: number;
  Stable: boolean;
}

export class NomadJobsClient {
  constructor(
    private readonly nomad: NomadConnection,
    private readonly namespace: string,
  ) {}

  job(id: string): Promise<Job | undefined> {
    return this.get(`/v1/job/${encodeURIComponent(id)}`);
  }

  async allocations(id: string): Promise<Allocation[]> {
    return (await this.get<Allocation[]>(`/v1/job/${encodeURIComponent(id)}/allocations`)) ?? [];
  }

  /**
   * Returns the nodes that are ready, eligible and not draining.
   * @param names Restricts the result to these nodes, for clusters that have other clients.
   */
  async listSchedulableNodes(names?: readonly string[]): Promise<Node[]> {
    const nodes = (await this.get<Node[]>("/v1/nodes")) ?? [];
    return nodes.filter(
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
    return this.send("POST", `/v1/job/${encodeURIComponent(id)}/evaluate`, "of the evaluation", {
      JobID: id,
      Namespace: this.namespace,
      EvalOptions: { ForceReschedule: true },
    });
  }

  /** Stops an allocation. Nomad then places a replacement according to the job's scheduling rules. */
  stopAllocation(allocation: string): Promise<void> {
    return this.send("POST", `/v1/allocation/${allocation}/stop`, "that stops an allocation", {});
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
    await this.send("POST", `${path}/versions/${tag}/tag`, "of a version's tag", {
      Version: from,
      Description: "failed deployment that Nomad did not retry",
    });
    try {
      await this.send("POST", `${path}/revert`, "of the revert", {
        JobID: id,
        JobVersion: to,
        EnforcePriorVersion: from,
      });
    } finally {
      await untag();
    }
  }

  /** Returns the JSON body of a GET request, or undefined if the resource does not exist. */
  async get<T>(path: string): Promise<T | undefined> {
    const { status, text } = await this.request("GET", path);
    if (status === 404) return undefined;
    const body = status === 200 ? tryParseJson<T | null>(text) : undefined;
    // Nomad returns null as the deployment of a job that was never deployed.
    if (body === null && path.endsWith("/deployment")) return undefined;
    if (body === undefined || body === null)
      throw new Error(`GET of ${path} answered ${status}${permissionHint(status)}`);
    return body;
  }

  async send(method: string, path: string, what: string, body?: object): Promise<void> {
    const { status } = await this.request(method, path, JSON.stringify(body));
    if (status !== 200 && status !== 204)
      throw new Error(`${method} ${what} answered ${status}${permissionHint(status)}`);
  }

  private request(method: string, path: string, body?: string): Promise<HttpResponse> {
    const { socketPath, address, token } = this.nomad;
    return sendHttpRequest(
      `${socketPath ? "http://localhost" : address}${path}${path.includes("?") ? "&" : "?"}namespace=${encodeURIComponent(this.namespace)}`,
      {
        method,
        headers: { "x-nomad-token": token },
        body,
        socketPath,
        timeoutMs: TIMEOUT_MS,
      },
    );
  }
}

function permissionHint(status: number): string {
  return status === 403 ? ": the job's policy lacks this permission; deploy foundation" : "";
}
