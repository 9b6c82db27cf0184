/**
 * Base client for all requests to Nomad's HTTP API. It fails over between servers, and retries during a leader
 * election. A POST that may have taken effect is not retried.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import {
  isRetryable,
  parseJsonBody,
  requestWithFailover,
  requestHedged,
  requireStatus200,
  type HttpResponse,
  type TransportOptions,
} from "../http";
import {
  allocationsSchema,
  nodesSchema,
  deploymentSchema,
  type AllocationListEntry,
  type ClientNode,
  type NomadDeploymentResponse,
} from "./schemas";

/** Returns whether a Nomad server's RPC to its leader failed, other than by an ACL denial. Nomad gives no code for it. */
export const isLeaderUnreachable = ({ message }: Error): boolean =>
  /^rpc error(?!.*(?:permission denied|acl token))/is.test(message);

export interface NomadEndpoint {
  /** One or more servers; each request goes to the first that responds. */
  readonly addresses: readonly string[];
  readonly namespace: string;
  readonly token: string;
  readonly transport?: TransportOptions;
  /** How long to retry a request while there is no leader. @default no retries */
  readonly leaderTimeout?: Duration;
}

export interface NomadRequest {
  /** PUT is idempotent and may be retried; Nomad accepts it wherever it accepts POST. @default "GET" */
  readonly method?: "GET" | "PUT" | "POST" | "DELETE";
  readonly body?: unknown;
  /** Whether to try the next server without waiting for a timeout. Only for small GET requests. @default false */
  readonly hedged?: boolean;
  /**
   * Receives the body of a 200 response in chunks. Use it with a single server address, because a failover would resend
   * the body from the start.
   * @default the body is buffered
   */
  readonly onData?: (chunk: Buffer) => void;
}

/** Timeout before trying the next Nomad server. Short, so that an unreachable server causes little delay. */
const FAILOVER_TIMEOUT = Duration.seconds(3);
const RETRY_INTERVAL = Duration.ms(500);
/** Matches errors of a server that could not reach a leader, so the request was certainly not applied. */
const NOT_APPLIED_ERROR_PATTERN = /no cluster leader|no path to region|connection refused/i;
/**
 * Matches all errors caused by a missing leader, including its loss mid-request, when the request may have been
 * applied.
 */
const NO_LEADER_ERROR_PATTERN =
  /no cluster leader|no path to region|leadership|connection refused|i\/o timeout|rpc error: (EOF|stream closed|session shutdown)/i;

const evaluationSchema = z.object({
  Status: z.string(),
  FailedTGAllocs: z.record(z.string(), z.object({ NodesExhausted: z.number() })).nullish(),
});
const runsSchema = z.array(z.object({ ID: z.string(), Status: z.string() })).nullable();

export class NomadApi {
  constructor(readonly endpoint: NomadEndpoint) {}

  /** The leader's address; empty when there is none. */
  async leader(): Promise<string> {
    return z.string().parse(await this.read("/v1/status/leader", "Nomad's leader"));
  }

  /** Addresses of the voting servers. */
  async peers(): Promise<string[]> {
    return z.array(z.string()).parse(await this.read("/v1/status/peers", "Nomad's servers"));
  }

  async nodes(): Promise<ClientNode[]> {
    return nodesSchema.parse(await this.read("/v1/nodes", "Nomad's nodes"));
  }

  async allocations(job: string): Promise<AllocationListEntry[]> {
    const found = await this.read(`/v1/job/${job}/allocations`, `Nomad's allocations of ${job}`);
    return allocationsSchema.parse(found ?? []);
  }

  async latestDeployment(job: string): Promise<NomadDeploymentResponse | undefined> {
    const found = await this.read(`/v1/job/${job}/deployment`, `Nomad's deployment of ${job}`);
    return found ? deploymentSchema.parse(found) : undefined;
  }

  /** Marks allocations of a running deployment as healthy, without waiting for their `min_healthy_time`. */
  async markHealthy(deployment: string, allocations: readonly string[]): Promise<void> {
    const body = { DeploymentID: deployment, HealthyAllocationIDs: allocations };
    const response = await this.send(`/v1/deployment/allocation-health/${deployment}`, { method: "PUT", body });
    parseBody(response, "the health of a deployment's allocations");
  }

  /** @returns the ID of the job's evaluation */
  async registerJob(job: { readonly ID: string }): Promise<string> {
    const response = await this.send("/v1/jobs", { method: "PUT", body: { Job: job } });
    return z.object({ EvalID: z.string() }).parse(parseBody(response, `the registration of ${job.ID}`)).EvalID;
  }

  async evaluation(id: string): Promise<z.output<typeof evaluationSchema>> {
    return evaluationSchema.parse(await this.read(`/v1/evaluation/${id}`, "Nomad's evaluation"));
  }

  async purgeJob(job: string): Promise<void> {
    parseBody(await this.send(`/v1/job/${job}?purge=true`, { method: "DELETE" }), `the removal of ${job}`);
  }

  /** Returns the IDs of a periodic job's unfinished runs. @param name the job's name in error messages */
  async activeRuns(job: string, name: string): Promise<string[]> {
    const runs = runsSchema.parse(await this.read(`/v1/jobs?prefix=${job}/`, `Nomad's runs of ${name}`)) ?? [];
    return runs.filter(({ Status }) => Status !== "dead").map(({ ID }) => ID);
  }

  /**
   * Reads the JSON at an API path.
   * @param what names the resource in errors, such as "Nomad's jobs"
   * @returns undefined for status 404
   * @throws UnexpectedResponse, for example when the token may not read it
   */
  async read(path: string, what: string): Promise<unknown> {
    const response = await this.send(path);
    return response.status === 404 ? undefined : parseBody(response, what);
  }

  /**
   * Sends a request, retrying for up to `leaderTimeout` while there is no leader.
   * @throws Unreachable when no server responds
   */
  async send(path: string, options: NomadRequest = {}): Promise<HttpResponse> {
    const end = Date.now() + (this.endpoint.leaderTimeout?.milliseconds ?? 0);
    const once = options.method === "POST";
    for (;;) {
      const response = await this.sendToAny(path, options).catch((error: unknown) => {
        if (isRetryable(error, options.method) && Date.now() < end) return undefined;
        throw error;
      });
      const leaderless =
        response?.status === 500 && (once ? NOT_APPLIED_ERROR_PATTERN : NO_LEADER_ERROR_PATTERN).test(response.text);
      if (response && (!leaderless || Date.now() >= end)) return response;
      await pause(RETRY_INTERVAL.milliseconds);
    }
  }

  private sendToAny(path: string, { method = "GET", body, hedged, onData }: NomadRequest): Promise<HttpResponse> {
    const { addresses, namespace, token, transport } = this.endpoint;
    const send = hedged ? requestHedged : requestWithFailover;
    return send("Nomad", addresses, `${path}${path.includes("?") ? "&" : "?"}namespace=${namespace}`, {
      ...(addresses.length > 1 ? { connectTimeout: FAILOVER_TIMEOUT } : {}),
      ...transport,
      method,
      onData,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
    });
  }
}

/** Parses a JSON response body; undefined if it is empty. @throws UnexpectedResponse unless the status is 200 */
export function parseBody(response: HttpResponse, what: string): unknown {
  return requireStatus200(response, what).text === "" ? undefined : parseJsonBody(response, what);
}
