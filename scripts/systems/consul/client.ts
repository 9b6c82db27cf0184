/** Client for one Consul server: status, health checks and ACLs. */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { sh } from "../../../contracts/shell";
import {
  parseJsonBody,
  request,
  requireJson,
  requireStatus200,
  UnexpectedResponse,
  type ClockOffset,
  type HttpResponse,
  type TransportOptions,
} from "../http";
import { allowInDryRun } from "../../command/write-guard";

export interface ConsulServer {
  readonly name: string;
  /** The server's address, without the port. */
  readonly address: string;
  readonly version: string;
  /**
   * Whether the server is both healthy and a voter. A new server becomes a voter only after it has been healthy for ten
   * seconds.
   */
  readonly healthy: boolean;
}

/** A live agent in Consul's gossip pool. */
export interface ConsulMember {
  readonly name: string;
  readonly version: string;
  readonly server: boolean;
}

/** Metadata of a Consul ACL token, without its secret ID. */
export interface ConsulToken {
  readonly description: string;
  readonly policies: readonly string[];
  readonly expires: Date | undefined;
}

const CHECKS_TIMEOUT = Duration.seconds(6);

const healthSchema = z.object({
  Servers: z
    .array(
      z.object({
        Name: z.string(),
        Address: z.string(),
        Version: z.string(),
        Healthy: z.boolean(),
        Voter: z.boolean(),
      }),
    )
    .nullable(),
});
const membersSchema = z.array(
  z.object({ Name: z.string(), Status: z.number(), Tags: z.object({ build: z.string(), role: z.string() }) }),
);
/** Serf's status of a live member. */
const MEMBER_ALIVE = 1;
const tokenSchema = z.object({
  Description: z.string().optional(),
  Policies: z.array(z.object({ Name: z.string() })).nullish(),
  ExpirationTime: z.iso.datetime().optional(),
});

const checksSchema = z.array(z.object({ ServiceID: z.string() }));

export const consulCurlHint = (address: string): string => sh`curl ${address}/v1/status/leader`;

/** Extracts the allocation ID from the ID of a service that Nomad registered; undefined for any other service. */
export function parseAllocationId(serviceId: string): string | undefined {
  return /^_nomad-task-([0-9a-f-]{36})-/.exec(serviceId)?.[1];
}

export class ConsulClient {
  /** @param token sent with every request except those marked `anonymous` */
  constructor(
    readonly address: string,
    private readonly transport: TransportOptions = {},
    private readonly token?: string,
  ) {}

  /** Returns the leader's address (empty if there is no leader) and the server's clock offset. Needs no token. */
  async leader(): Promise<{ readonly leader: string; readonly clock: ClockOffset | undefined }> {
    const response = requireStatus200(await this.get("/v1/status/leader"), "Consul's leader");
    return { leader: z.string().parse(parseJsonBody(response, "Consul's leader")), clock: response.clockOffset };
  }

  /** Lists the known datacenters. Needs no token. */
  async datacenters(): Promise<string[]> {
    const what = "Consul's datacenters";
    return z.array(z.string()).parse(requireJson(await this.get("/v1/catalog/datacenters"), what));
  }

  /** Whether ACLs are enabled: without them, token requests return 401. */
  async aclsEnabled(): Promise<boolean> {
    const { status } = await this.get("/v1/acl/token/self", { anonymous: true });
    if (status === 401) return false;
    if (status === 200 || status === 403) return true;
    throw new UnexpectedResponse(status, "Consul's ACL system");
  }

  /**
   * Whether a client without a token may read a key. If not, it cannot write the key either, because Consul's `write`
   * permission includes `read`.
   */
  async anonymousMayRead(key: string): Promise<boolean> {
    const { status } = await this.get(`/v1/kv/${key}`, { anonymous: true });
    if (status === 403) return false;
    if (status === 200 || status === 404) return true;
    throw new UnexpectedResponse(status, `Consul's key ${key}`);
  }

  /** Looks up this client's token; undefined if Consul does not recognize it. */
  async ownToken(): Promise<ConsulToken | undefined> {
    const response = await this.get("/v1/acl/token/self");
    if (response.status === 403) return undefined;
    const token = tokenSchema.parse(requireJson(response, "Consul's token"));
    return {
      description: token.Description ?? "",
      policies: (token.Policies ?? []).map((policy) => policy.Name),
      expires: token.ExpirationTime === undefined ? undefined : new Date(token.ExpirationTime),
    };
  }

  /**
   * Checks whether the token has a permission, through the endpoint that Consul's UI uses; undefined if the server does
   * not support it.
   */
  async isAuthorized(resource: string, access: string, segment = ""): Promise<boolean | undefined> {
    const response = await allowInDryRun("read", () =>
      this.send("POST", "/v1/internal/acl/authorize", [{ Resource: resource, Access: access, Segment: segment }]),
    );
    if (response.status !== 200) return undefined;
    return z
      .array(z.object({ Allow: z.boolean() }))
      .length(1)
      .parse(parseJsonBody(response, "Consul's authorizer"))[0].Allow;
  }

  /** Every server and its health; undefined when the token lacks `operator:read`. */
  async servers(): Promise<ConsulServer[] | undefined> {
    const response = await this.get("/v1/operator/autopilot/health");
    if (response.status === 403) return undefined;
    // Accept 429 too: Consul returns it, with the normal health report, when a server is unhealthy.
    if (response.status !== 200 && response.status !== 429)
      throw new UnexpectedResponse(response.status, "Consul's autopilot");
    return (healthSchema.parse(parseJsonBody(response, "Consul's autopilot")).Servers ?? []).map((s) => ({
      name: s.Name,
      address: s.Address.replace(/:\d+$/, ""),
      version: s.Version.replace(/\+.*$/, ""),
      healthy: s.Healthy && s.Voter,
    }));
  }

  /** Lists the live servers and client agents. Consul omits those for which the token lacks `node:read`. */
  async members(): Promise<ConsulMember[]> {
    return membersSchema
      .parse(requireJson(await this.get("/v1/agent/members"), "Consul's members"))
      .filter(({ Status }) => Status === MEMBER_ALIVE)
      .map(({ Name, Tags }) => ({
        name: Name,
        version: Tags.build.replace(/[^\d.].*$/, ""),
        server: Tags.role === "consul",
      }));
  }

  /**
   * Whether autopilot removes a stopped server from a Consul cluster that has `servers` servers; undefined when the
   * token lacks `operator:read`.
   */
  async removesStoppedServers(servers: number): Promise<boolean | undefined> {
    const response = await this.get("/v1/operator/autopilot/configuration");
    if (response.status === 403) return undefined;
    const { CleanupDeadServers, MinQuorum } = z
      .object({ CleanupDeadServers: z.boolean(), MinQuorum: z.number() })
      .parse(requireJson(response, "Consul's autopilot"));
    return CleanupDeadServers && MinQuorum < servers;
  }

  /**
   * Returns each auth method's description by name; undefined when the token lacks `acl:read`, or ACLs are disabled.
   */
  async authMethods(): Promise<ReadonlyMap<string, string> | undefined> {
    const response = await this.get("/v1/acl/auth-methods");
    if (response.status === 401 || response.status === 403) return undefined;
    const methods = z
      .array(z.object({ Name: z.string(), Description: z.string().default("") }))
      .parse(requireJson(response, "Consul's auth methods"));
    return new Map(methods.map(({ Name, Description }) => [Name, Description]));
  }

  /** IDs of the allocations with a critical or warning health check. */
  async failingAllocations(): Promise<ReadonlySet<string>> {
    const responses = await Promise.all(
      ["critical", "warning"].map((state) =>
        this.get(`/v1/health/state/${state}`, { responseTimeout: CHECKS_TIMEOUT }),
      ),
    );
    const checks = responses.flatMap((response) => checksSchema.parse(requireJson(response, "Consul's health checks")));
    return new Set(checks.flatMap(({ ServiceID }) => parseAllocationId(ServiceID) ?? []));
  }

  /** Creates an ACL token with one policy. @returns the new token's secret ID */
  async createToken(description: string, policy: string): Promise<string> {
    const response = await this.send("PUT", "/v1/acl/token", {
      Description: description,
      Policies: [{ Name: policy }],
    });
    return z.object({ SecretID: z.string().min(1) }).parse(requireJson(response, "Consul's new token")).SecretID;
  }

  private get(
    path: string,
    { anonymous = false, responseTimeout = this.transport.responseTimeout } = {},
  ): Promise<HttpResponse> {
    return request(this.address.replace(/\/$/, "") + path, {
      ...this.transport,
      responseTimeout,
      headers: this.token && !anonymous ? { "x-consul-token": this.token } : {},
    });
  }

  private send(method: "POST" | "PUT", path: string, body: unknown): Promise<HttpResponse> {
    return request(this.address.replace(/\/$/, "") + path, {
      ...this.transport,
      method,
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", ...(this.token ? { "x-consul-token": this.token } : {}) },
    });
  }
}
