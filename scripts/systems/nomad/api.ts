/**
 * Nomad's HTTP API. Every request of ours goes through here: any of several servers may answer it, and while they elect
 * a leader it is retried. A POST is not, because it may have taken effect.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import {
  isRetryable,
  json,
  requestAny,
  requestHedged,
  requireOk,
  type HttpResponse,
  type TransportOptions,
} from "../http";
import {
  allocationsSchema,
  nodesSchema,
  deploymentSchema,
  type Allocation,
  type ClientNode,
  type Deployment,
} from "./schemas";

export interface NomadEndpoint {
  /** One or more servers; each request goes to the first that responds. */
  readonly addresses: readonly string[];
  readonly namespace: string;
  readonly token: string;
  readonly transport?: TransportOptions;
  /** How long a request waits for a leader. @default not at all */
  readonly leaderTimeout?: Duration;
}

export interface NomadRequest {
  /** PUT is idempotent and may be retried; Nomad accepts it wherever it accepts POST. @default "GET" */
  readonly method?: "GET" | "PUT" | "POST" | "DELETE";
  readonly body?: unknown;
  /** For a small GET that should not wait for a lost server. @default false */
  readonly hedged?: boolean;
}

/** Short, so that an unreachable server fails over quickly. */
const FAILOVER_TIMEOUT = Duration.seconds(3);
const RETRY_INTERVAL = Duration.ms(500);
/** A server that found no leader has done nothing. */
const NOTHING_DONE = /no cluster leader|no path to region|connection refused/i;
/** A server that lost the leader during a request cannot tell whether it was applied. */
const LEADERLESS =
  /no cluster leader|no path to region|leadership|connection refused|i\/o timeout|rpc error: (EOF|stream closed|session shutdown)/i;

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

  async allocations(job: string): Promise<Allocation[]> {
    const found = await this.read(`/v1/job/${job}/allocations`, `Nomad's allocations of ${job}`);
    return allocationsSchema.parse(found ?? []);
  }

  async latestDeployment(job: string): Promise<Deployment | undefined> {
    const found = await this.read(`/v1/job/${job}/deployment`, `Nomad's deployment of ${job}`);
    return found ? deploymentSchema.parse(found) : undefined;
  }

  /** IDs of a periodic job's unfinished runs. @param name of the job, for the error message */
  async activeRuns(job: string, name: string): Promise<string[]> {
    const runs = runsSchema.parse(await this.read(`/v1/jobs?prefix=${job}/`, `Nomad's runs of ${name}`)) ?? [];
    return runs.filter(({ Status }) => Status !== "dead").map(({ ID }) => ID);
  }

  /**
   * Reads the JSON at a path.
   * @param what it is, for the error: "Nomad's jobs"
   * @returns undefined when nothing is there
   * @throws UnexpectedResponse, for example to a token that may not read it
   */
  async read(path: string, what: string): Promise<unknown> {
    const response = await this.send(path);
    return response.status === 404 ? undefined : parseBody(response, what);
  }

  /** @throws Unreachable when no server answers */
  async send(path: string, options: NomadRequest = {}): Promise<HttpResponse> {
    const end = Date.now() + (this.endpoint.leaderTimeout?.milliseconds ?? 0);
    const once = options.method === "POST";
    for (;;) {
      const response = await this.sendToAny(path, options).catch((error: unknown) => {
        if (isRetryable(error, options.method) && Date.now() < end) return undefined;
        throw error;
      });
      const leaderless = response?.status === 500 && (once ? NOTHING_DONE : LEADERLESS).test(response.text);
      if (response && (!leaderless || Date.now() >= end)) return response;
      await pause(RETRY_INTERVAL.milliseconds);
    }
  }

  private sendToAny(path: string, { method = "GET", body, hedged }: NomadRequest): Promise<HttpResponse> {
    const { addresses, namespace, token, transport } = this.endpoint;
    const send = hedged ? requestHedged : requestAny;
    return send("Nomad", addresses, `${path}${path.includes("?") ? "&" : "?"}namespace=${namespace}`, {
      ...(addresses.length > 1 ? { connectTimeout: FAILOVER_TIMEOUT } : {}),
      ...transport,
      method,
      headers: { "x-nomad-token": token },
      body: JSON.stringify(body),
    });
  }
}

/** Undefined for an empty body. @throws UnexpectedResponse unless the status is 200 */
export function parseBody(response: HttpResponse, what: string): unknown {
  return requireOk(response, what).text === "" ? undefined : json(response, what);
}
