/** Client for the HTTP API of Vault and OpenBao. */
import { z } from "zod";
import { parseJson } from "../command/json";
import {
  estimateClockOffset,
  json,
  request,
  requireJson,
  UnexpectedResponse,
  type ClockOffset,
  type HttpResponse,
  type TransportOptions,
} from "./http";

export interface VaultHealth {
  readonly initialized: boolean;
  readonly sealed: boolean;
  readonly standby: boolean;
  /** Why the server answers no requests, although it is unsealed. */
  readonly isolationReason: string | undefined;
  readonly version: string;
  readonly clock: ClockOffset | undefined;
}

export interface VaultToken {
  readonly policies: readonly string[];
  /** Remaining TTL in seconds; undefined for a token that never expires. */
  readonly ttlSeconds: number | undefined;
}

/** What is mounted at a path. */
export interface VaultMount {
  readonly type: string;
  readonly options: Readonly<Record<string, string>>;
}

const healthSchema = z.object({
  initialized: z.boolean(),
  sealed: z.boolean(),
  standby: z.boolean(),
  version: z.string(),
  server_time_utc: z.number().optional(),
});
const tokenSchema = z.object({
  data: z.object({ policies: z.array(z.string()), ttl: z.number(), expire_time: z.string().nullable() }),
});
const mountsSchema = z.object({
  data: z.record(z.string(), z.object({ type: z.string(), options: z.record(z.string(), z.string()).nullish() })),
});
const capabilitiesSchema = z.object({ data: z.record(z.string(), z.union([z.array(z.string()), z.unknown()])) });

const secretSchema = z.object({
  data: z.object({
    data: z.record(z.string(), z.unknown()).nullable(),
    metadata: z.object({ version: z.number(), destroyed: z.boolean().optional() }),
  }),
});

/** A secret of the key-value engine, version 2. */
export interface VaultSecret {
  /** String and number fields, as strings. Other fields are preserved on write. */
  readonly fields: Readonly<Record<string, string>>;
  readonly otherFields?: Readonly<Record<string, unknown>>;
  /** For check-and-set. */
  readonly version: number;
  /** The latest version is deleted: nothing can be read, and version numbers continue from it. */
  readonly deleted?: boolean;
  /** The deleted version was also destroyed, so it cannot be undeleted. */
  readonly destroyed?: boolean;
}

/** The command that restores a soft-deleted secret; undefined for any other. */
export function undeleteCommand(mount: string, path: string, secret: VaultSecret | undefined): string | undefined {
  if (!secret?.deleted || secret.destroyed) return undefined;
  return `vault kv undelete -mount=${mount} -versions=${secret.version} ${path}`;
}

/** Statuses of the health endpoint: active, standby, replicas, isolated, uninitialized, sealed, removed. */
const HEALTH_STATUSES = [200, 429, 472, 473, 474, 501, 503, 530];
const ISOLATION_REASONS: Readonly<Record<number, string>> = {
  474: "does not reach the active server",
  530: "was removed from its cluster",
};

export const vaultCurlHint = (address: string): string => `curl ${address}/v1/sys/health`;

export class VaultClient {
  constructor(
    private readonly address: string,
    private readonly transport: TransportOptions = {},
    private readonly token?: string,
  ) {}

  /** State of the server that answers. Needs no token. */
  async health(): Promise<VaultHealth> {
    const sentAt = Date.now();
    const response = await this.send("/v1/sys/health");
    if (!HEALTH_STATUSES.includes(response.status)) throw new UnexpectedResponse(response.status, "Vault's health");
    const health = healthSchema.parse(json(response, "Vault's health"));
    return {
      initialized: health.initialized,
      sealed: health.sealed,
      standby: health.standby,
      isolationReason: ISOLATION_REASONS[response.status],
      version: health.version.replace(/\+.*$/, ""),
      clock: estimateClockOffset(health.server_time_utc, sentAt, Date.now()),
    };
  }

  /** The token that this client has; undefined when Vault does not know it. */
  async ownToken(): Promise<VaultToken | undefined> {
    const response = await this.send("/v1/auth/token/lookup-self");
    if (response.status === 403) return undefined;
    const { data } = tokenSchema.parse(requireJson(response, "Vault's token"));
    return { policies: data.policies, ttlSeconds: data.expire_time === null ? undefined : data.ttl };
  }

  /** The token's capabilities by path; undefined when it may not query them. */
  async capabilities(paths: readonly string[]): Promise<Readonly<Record<string, readonly string[]>> | undefined> {
    const response = await this.send("/v1/sys/capabilities-self", { paths });
    if (response.status === 403) return undefined;
    const { data } = capabilitiesSchema.parse(requireJson(response, "Vault's capabilities"));
    return Object.fromEntries(paths.map((path) => [path, z.array(z.string()).catch([]).parse(data[path])]));
  }

  /** Secrets engines by path, without the trailing slash; undefined when the token may not list them. */
  mounts(): Promise<ReadonlyMap<string, VaultMount> | undefined> {
    return this.listMounts("/v1/sys/mounts", "Vault's mounts");
  }

  /** Auth methods by path, likewise. */
  authMethods(): Promise<ReadonlyMap<string, VaultMount> | undefined> {
    return this.listMounts("/v1/sys/auth", "Vault's auth methods");
  }

  /**
   * A secret; undefined when nothing is at the path.
   * @throws UnexpectedResponse with status 403 when the token may not read it
   */
  async readSecret(mount: string, path: string): Promise<VaultSecret | undefined> {
    const response = await this.send(`/v1/${mount}/data/${path}`);
    // With metadata it is one whose newest version was deleted.
    const deleted = response.status === 404 && secretSchema.safeParse(parseJson(response.text)).data;
    if (deleted) return { fields: {}, ...deleted.data.metadata, deleted: true };
    if (response.status === 404) return undefined;
    const { data } = secretSchema.parse(requireJson(response, `Vault's secret ${path}`));
    const all = Object.entries(data.data ?? {});
    const fields = all.filter(([, value]) => typeof value === "string" || typeof value === "number");
    return {
      fields: Object.fromEntries(fields.map(([name, value]) => [name, String(value)])),
      otherFields: Object.fromEntries(all.filter(([, value]) => typeof value !== "string")),
      version: data.metadata.version,
    };
  }

  /**
   * Writes fields of a secret, and leaves its others as they are.
   * @param before as it was read: a secret that another client changed since is left alone
   * @throws UnexpectedResponse with status 403 when the token may not write it, 400 when it was changed since
   */
  async writeSecret(
    mount: string,
    path: string,
    fields: Readonly<Record<string, string>>,
    before: VaultSecret | undefined,
  ): Promise<void> {
    const data = { ...before?.fields, ...before?.otherFields, ...fields };
    const response = await this.send(`/v1/${mount}/data/${path}`, { options: { cas: before?.version ?? 0 }, data });
    if (response.status !== 200) throw new UnexpectedResponse(response.status, `Writing Vault's secret ${path}`);
  }

  private async listMounts(path: string, what: string): Promise<ReadonlyMap<string, VaultMount> | undefined> {
    const response = await this.send(path);
    if (response.status === 403) return undefined;
    const { data } = mountsSchema.parse(requireJson(response, what));
    return new Map(
      Object.entries(data).map(([mount, { type, options }]) => [
        mount.replace(/\/$/, ""),
        { type, options: options ?? {} },
      ]),
    );
  }

  private send(path: string, body?: unknown): Promise<HttpResponse> {
    const headers = {
      "x-vault-request": "true",
      ...(this.token && path !== "/v1/sys/health" ? { "x-vault-token": this.token } : {}),
    };
    return request(this.address.replace(/\/$/, "") + path, {
      ...this.transport,
      headers,
      ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    });
  }
}
