/** Client for the HTTP API of Vault and OpenBao. */
import { z } from "zod";
import { sh } from "../../contracts/shell";
import { parseJson } from "../command/json";
import { RejectedToken } from "./credentials";
import {
  estimateClockOffset,
  parseJsonBody,
  request,
  type ClockOffset,
  type HttpResponse,
  type RequestOptions,
  type TransportOptions,
} from "./http";
import { requireStatus200OrThrowServerReason } from "./store-error";

export interface VaultHealth {
  readonly initialized: boolean;
  readonly sealed: boolean;
  readonly standby: boolean;
  /** Why the server cannot serve requests although it is unsealed; undefined if it can. */
  readonly isolationReason: string | undefined;
  readonly version: string;
  readonly clock: ClockOffset | undefined;
}

export interface VaultTokenMetadata {
  readonly policies: readonly string[];
  /** Remaining TTL in seconds; undefined for a token that never expires. */
  readonly ttlSeconds: number | undefined;
}

/** A mounted secrets engine or auth method. */
export interface VaultMount {
  readonly type: string;
  readonly options: Readonly<Record<string, string>>;
  readonly description?: string;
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
const mountSchema = z.object({
  type: z.string(),
  description: z.string().optional(),
  options: z
    .record(z.string(), z.string())
    .nullish()
    .transform((options) => options ?? {}),
});
const mountsSchema = z.object({ data: z.record(z.string(), mountSchema) });
const mountOfSchema = z.object({ data: mountSchema.extend({ path: z.string() }) });
const unversionedSchema = z.object({ data: z.record(z.string(), z.unknown()) });
const capabilitiesSchema = z.object({ data: z.record(z.string(), z.union([z.array(z.string()), z.unknown()])) });

const keysSchema = z.object({ data: z.object({ keys: z.array(z.string()) }) });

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
  /** The secret's version, for check-and-set writes. */
  readonly version: number;
  /**
   * True if the secret's latest version is deleted. It has no readable fields, but the next write continues its version
   * numbering.
   */
  readonly deleted?: boolean;
  /** The deleted version was also destroyed, so it cannot be undeleted. */
  readonly destroyed?: boolean;
}

/**
 * HTTP statuses with which Vault's health endpoint reports a server's state: active, standby, two kinds of replica, cut
 * off from the active server, uninitialized, sealed, and removed from the cluster.
 */
const HEALTH_STATUSES = [200, 429, 472, 473, 474, 501, 503, 530];
const ISOLATION_REASONS: Readonly<Record<number, string>> = {
  474: "does not reach the active server",
  530: "was removed from its cluster",
};

/** Vault's reason for refusing a write to a secret that has changed since it was read. */
export const CHECK_AND_SET_ERROR_TEXT = "check-and-set parameter did not match";

export const vaultCurlHint = (address: string): string => sh`curl ${address}/v1/sys/health`;

export class VaultClient {
  constructor(
    private readonly address: string,
    private readonly transport: TransportOptions = {},
    private readonly token?: string,
    private readonly namespace?: string,
  ) {}

  /** Returns the responding server's health. Needs no token. */
  async health(): Promise<VaultHealth> {
    const sentAt = Date.now();
    const response = await this.send("/v1/sys/health");
    if (!HEALTH_STATUSES.includes(response.status)) requireStatus200OrThrowServerReason(response, "Vault's health");
    const health = healthSchema.parse(parseJsonBody(response, "Vault's health"));
    return {
      initialized: health.initialized,
      sealed: health.sealed,
      standby: health.standby,
      isolationReason: ISOLATION_REASONS[response.status],
      version: health.version.replace(/\+.*$/, ""),
      clock: estimateClockOffset(health.server_time_utc, sentAt, Date.now()),
    };
  }

  /** Looks up this client's token; undefined if Vault does not recognize it. */
  async ownToken(): Promise<VaultTokenMetadata | undefined> {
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

  /** Auth methods by path, without the trailing slash; undefined when the token may not list them. */
  authMethods(): Promise<ReadonlyMap<string, VaultMount> | undefined> {
    return this.listMounts("/v1/sys/auth", "Vault's auth methods");
  }

  /** Checks that the token is valid by a self-lookup, which Vault's default policy allows. @throws RejectedToken */
  async requireValidToken(): Promise<void> {
    if (await this.ownToken()) return;
    throw new RejectedToken(
      `Vault at ${this.address} does not accept the token: it has expired, was revoked, or has no rights there.\n` +
        "Fix: log in again (vault login), or export a valid token",
    );
  }

  /**
   * Returns the mount that contains a path. Uses the same endpoint as the vault CLI, for which any capability below the
   * mount suffices.
   * @returns undefined when there is no such mount, or the token has no access to it
   * @throws RejectedToken
   */
  async mountOf(path: string): Promise<(VaultMount & { readonly path: string }) | undefined> {
    const response = await this.send(`/v1/sys/internal/ui/mounts/${path}`);
    if (response.status === 403) await this.requireValidToken();
    if ([400, 403, 404].includes(response.status)) return undefined;
    const { data } = mountOfSchema.parse(requireJson(response, `Vault's mount of ${path}`));
    return { ...data, path: data.path.replace(/\/$/, "") };
  }

  /**
   * The fields at a full path such as `team/kv/app`, in a KV mount of either version; undefined when nothing is there.
   */
  async readFields(fullPath: string): Promise<Readonly<Record<string, string>> | undefined> {
    const mount = await this.mountOf(fullPath);
    if (!mount) throw new Error(`${this.address} has no mount that contains ${fullPath}, or the token may not read it`);
    if (mount.options.version === "2")
      return (await this.readSecret(mount.path, fullPath.slice(mount.path.length + 1)))?.fields;
    // Refuse any mount other than KV: reading from another secrets engine may generate a credential.
    if (mount.type !== "kv" && mount.type !== "generic")
      throw new Error(`the mount ${mount.path} of ${this.address} has type ${mount.type}, not kv`);
    const response = await this.send(`/v1/${fullPath}`);
    if (response.status === 404) return undefined;
    return textFields(unversionedSchema.parse(requireJson(response, `Vault's secret ${fullPath}`)).data);
  }

  /**
   * Reads a KV version 2 secret; undefined if the path does not exist.
   * @throws UnexpectedResponse with status 403 when the token may not read it
   */
  async readSecret(mount: string, path: string): Promise<VaultSecret | undefined> {
    const response = await this.send(`/v1/${mount}/data/${path}`);
    // A 404 response with metadata means that the secret's latest version was deleted.
    const deleted = response.status === 404 && secretSchema.safeParse(parseJson(response.text)).data;
    if (deleted) return { fields: {}, ...deleted.data.metadata, deleted: true };
    if (response.status === 404) return undefined;
    const { data } = secretSchema.parse(requireJson(response, `Vault's secret ${path}`));
    return {
      fields: textFields(data.data ?? {}),
      otherFields: Object.fromEntries(Object.entries(data.data ?? {}).filter(([, value]) => typeof value !== "string")),
      version: data.metadata.version,
    };
  }

  /**
   * Writes fields of a secret with check-and-set, preserving its other fields.
   * @param before the secret as last read; nothing is written if it has changed since
   * @throws UnexpectedResponse with status 403 when the token may not write it, or 400 when it has changed
   */
  async writeSecret(
    mount: string,
    path: string,
    fields: Readonly<Record<string, string>>,
    before: VaultSecret | undefined,
  ): Promise<void> {
    const data = { ...before?.fields, ...before?.otherFields, ...fields };
    const response = await this.send(`/v1/${mount}/data/${path}`, { options: { cas: before?.version ?? 0 }, data });
    // Do not redact secrets from a check-and-set error. Callers match its text, and a short secret value might occur in
    // that text by chance.
    const sent = response.text.includes(CHECK_AND_SET_ERROR_TEXT)
      ? []
      : Object.values({ ...before?.fields, ...fields });
    requireStatus200OrThrowServerReason(response, `Writing Vault's secret ${path}`, sent);
  }

  /** Lists the names in a folder of a KV version 2 mount. A subfolder's name ends with a slash. */
  async listSecrets(mount: string, folder: string): Promise<string[]> {
    const encoded = folder.split("/").map(encodeURIComponent).join("/");
    const response = await this.send(`/v1/${mount}/metadata/${encoded}?list=true`);
    if (response.status === 404) return [];
    return keysSchema.parse(requireJson(response, "Vault's list of secrets")).data.keys;
  }

  private async listMounts(path: string, what: string): Promise<ReadonlyMap<string, VaultMount> | undefined> {
    const response = await this.send(path);
    if (response.status === 403) return undefined;
    const { data } = mountsSchema.parse(requireJson(response, what));
    return new Map(Object.entries(data).map(([mountPath, mount]) => [mountPath.replace(/\/$/, ""), mount]));
  }

  private async send(path: string, body?: unknown): Promise<HttpResponse> {
    // The health endpoint needs no token, and exists only in the root namespace.
    const anonymous = path === "/v1/sys/health";
    const options: RequestOptions = {
      ...this.transport,
      headers: {
        "x-vault-request": "true",
        ...(this.token && !anonymous ? { "x-vault-token": this.token } : {}),
        ...(this.namespace && !anonymous ? { "x-vault-namespace": this.namespace } : {}),
      },
      ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    };
    const url = new URL(this.address.replace(/\/+$/, "") + path);
    const response = await request(url.href, options);
    if (response.status !== 307 || !response.headers.location) return response;
    // A standby that does not forward requests redirects them to the active server. Like the vault CLI, follow once.
    const active = new URL(response.headers.location, url);
    if (url.protocol === "https:" && active.protocol !== "https:")
      throw new Error(
        `Vault at ${this.address} redirects to ${active.origin}, which would expose the token.\n` +
          "Fix: set api_addr of its servers to https addresses",
      );
    return request(active.href, options);
  }
}

function requireJson(response: HttpResponse, what: string): unknown {
  return parseJsonBody(requireStatus200OrThrowServerReason(response, what), what);
}

/** Returns a secret's string and number fields, converted to strings. */
function textFields(data: Readonly<Record<string, unknown>>): Record<string, string> {
  const fields = Object.entries(data).filter(([, value]) => typeof value === "string" || typeof value === "number");
  return Object.fromEntries(fields.map(([name, value]) => [name, String(value)]));
}
