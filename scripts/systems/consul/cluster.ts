/**
 * Client for Consul's keys, sessions and catalog. Fails over between servers, and uses consistent reads and
 * check-and-set writes.
 */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import {
  requestHedged,
  requestWithFailover,
  requireJson,
  requireStatus200,
  type HttpResponse,
  type TransportOptions,
} from "../http";
import { allowInDryRun } from "../../command/write-guard";

export interface ConsulKvEntry {
  readonly value: string;
  /** The key's ModifyIndex in Consul, which changes with every write and is used for check-and-set. */
  readonly index: number;
}

/**
 * Response timeout that outlasts a leader election: one takes a few seconds, and a server without a leader holds a
 * request for up to 7 s (Consul's rpc_hold_timeout).
 */
const RESPONSE_TIMEOUT = Duration.seconds(10);
/** Connection timeout. Short, so that the client quickly fails over from an unreachable server. */
const CONNECT_TIMEOUT = Duration.seconds(3);
/**
 * Delay before a read is also sent to the next server. Longer than the default, because consistent reads need a quorum.
 */
const HEDGE_AFTER = Duration.seconds(1);

/**
 * Thrown when Consul omits keys from a response, instead of returning an error, because the token may not read them.
 */
export class KeysHiddenByAcl extends Error {}

/** The token may not read or write a key. */
export class ConsulKeyAccessDenied extends Error {}

const valueSchema = z
  .string()
  .transform((base64) => Buffer.from(base64, "base64").toString("utf8").trim())
  .nullable();
const entriesSchema = z.array(z.object({ Value: valueSchema, ModifyIndex: z.number() }));
const entrySchema = z.object({
  KV: z.object({
    Value: valueSchema,
    Session: z.string().optional(),
    CreateIndex: z.number(),
    ModifyIndex: z.number(),
  }),
});
const authorizationSchema = z.tuple([z.object({ Allow: z.boolean() })]);
const readSchema = z.object({ Results: z.array(entrySchema).nullable() });
const sessionSchema = z.array(z.object({ Name: z.string(), Node: z.string(), TTL: z.string(), LockDelay: z.number() }));
const healthSchema = z.array(
  z.object({
    Node: z.object({ Node: z.string(), Address: z.string() }),
    Service: z.object({ ID: z.string(), Address: z.string(), Port: z.number().default(0) }),
    Checks: z.array(z.object({ Status: z.string() })),
  }),
);

export class ConsulCluster {
  /**
   * @param addresses one or more servers; each request goes first to the one that answered the last read
   * @param token the ACL token, or a function that is called for each request to get it
   */
  constructor(
    private addresses: readonly string[],
    private readonly token: string | (() => string),
    private readonly transport: TransportOptions = {},
  ) {}

  /**
   * Reads a key; undefined if it does not exist.
   * @throws Error when the token may not read it, even if Consul reports that as 404
   */
  async read(key: string): Promise<ConsulKvEntry | undefined> {
    const response = await this.send("GET", `/v1/kv/${key}?consistent`);
    if (response.status === 403 || (response.status === 404 && isFiltered(response)))
      throw accessDenied(`read Consul's key ${key}`);
    if (response.status === 404) return undefined;
    const [found] = entriesSchema.parse(requireJson(response, `Consul's key ${key}`));
    return found && { value: found.Value ?? "", index: found.ModifyIndex };
  }

  /** Reads keys in one transaction. A missing key has index 0. @throws KeysHiddenByAcl */
  async readAll(...keys: readonly string[]): Promise<z.output<typeof entrySchema>["KV"][]> {
    const what = `Consul's ${keys.length === 1 ? "key" : "keys"} ${keys.join(" and ")}`;
    // Use the verb "get-or-empty": with "get", a missing key would fail the whole transaction.
    const reads = JSON.stringify(keys.map((Key) => ({ KV: { Verb: "get-or-empty", Key } })));
    const { Results } = readSchema.parse(requireJson(await this.send("PUT", "/v1/txn?consistent", reads, true), what));
    if (Results?.length !== keys.length) throw new KeysHiddenByAcl(`the token may not read ${what}`);
    return Results.map(({ KV }) => KV);
  }

  /** Whether the token may write a key; undefined if the server lacks this endpoint, which Consul's UI uses. */
  async mayWrite(key: string): Promise<boolean | undefined> {
    const question = JSON.stringify([{ Resource: "key", Access: "write", Segment: key }]);
    const response = await this.send("POST", "/v1/internal/acl/authorize", question, true);
    if (response.status === 403) return false;
    if (response.status === 404 || response.status === 405) return undefined;
    return authorizationSchema.parse(requireJson(response, "Consul's authorizer"))[0].Allow;
  }

  /** Writes keys below a prefix in one transaction; undefined deletes a key. */
  async writeAll(prefix: string, values: Readonly<Record<string, string | undefined>>): Promise<void> {
    const operations = Object.entries(values).map(([name, value]) => {
      const Key = `${prefix}/${name}`;
      if (value === undefined) return { KV: { Verb: "delete", Key } };
      return { KV: { Verb: "set", Key, Value: Buffer.from(value).toString("base64") } };
    });
    const response = await this.send("PUT", "/v1/txn", JSON.stringify(operations));
    if (response.status === 403) throw accessDenied(`write Consul's keys below ${prefix}`);
    requireStatus200(response, `Consul's transaction on ${operations[0].KV.Key}`);
  }

  /**
   * Writes a key with check-and-set. Unlike {@link write}, does not turn HTTP 403 into a descriptive access error.
   * @throws UnexpectedResponse
   */
  async compareAndSet(key: string, value: string, index: number): Promise<boolean> {
    return wasApplied(key, await this.send("PUT", `/v1/kv/${key}?cas=${index}`, value));
  }

  /**
   * Writes a key with check-and-set.
   * @param previous the entry as last read; undefined if the key must not exist
   * @returns false if the key has changed since
   */
  async write(key: string, value: string, previous: ConsulKvEntry | undefined): Promise<boolean> {
    return this.checkWrite(key, await this.send("PUT", `/v1/kv/${key}?cas=${previous?.index ?? 0}`, value));
  }

  private checkWrite(key: string, response: HttpResponse): boolean {
    if (response.status === 403) throw accessDenied(`write Consul's key ${key}`);
    return wasApplied(key, response);
  }

  /** Deletes a key with check-and-set. @returns false if the key has changed since it was read */
  async remove(key: string, previous: ConsulKvEntry): Promise<boolean> {
    return this.checkWrite(key, await this.send("DELETE", `/v1/kv/${key}?cas=${previous.index}`));
  }

  /**
   * Sets a key to a value.
   * @throws Error when another client writes the key concurrently with a different value; the write is not retried
   */
  async set(key: string, value: string): Promise<void> {
    const previous = await this.read(key);
    if (previous?.value === value) return;
    let failure: unknown;
    try {
      if (await this.write(key, value, previous)) return;
    } catch (error) {
      // The write may have succeeded despite the error, so read the key back.
      failure = error;
    }
    const found = await this.read(key);
    if (found?.value === value) return;
    if (failure !== undefined) throw failure;
    throw new Error(
      `another client set Consul's key ${key} to ${found?.value ?? "nothing"} while this command set it to ${value}; find out who did, and run the same command again`,
    );
  }

  /**
   * Reads a session.
   * @param what names the session in errors
   * @returns "gone" if it does not exist, "hidden" if the token may not read it
   */
  async session(id: string, what: string): Promise<z.output<typeof sessionSchema>[number] | "gone" | "hidden"> {
    const response = await this.send("GET", `/v1/session/info/${encodeURIComponent(id)}?consistent`);
    if (response.status === 403) return "hidden";
    const [session] = sessionSchema.parse(requireJson(response, what) ?? []);
    return session ?? (isFiltered(response) ? "hidden" : "gone");
  }

  /** Lists a service's instances with their health checks. @param what names the list in errors */
  async serviceInstances(name: string, what: string, { passing = false } = {}): Promise<z.output<typeof healthSchema>> {
    const response = await this.send("GET", `/v1/health/service/${name}?${passing ? "passing=true&" : ""}consistent`);
    return healthSchema.parse(requireJson(response, what));
  }

  private async send(
    method: "GET" | "POST" | "PUT" | "DELETE",
    path: string,
    body?: string,
    isRead = method === "GET",
  ): Promise<HttpResponse> {
    const options = {
      connectTimeout: CONNECT_TIMEOUT,
      responseTimeout: RESPONSE_TIMEOUT,
      ...this.transport,
      method,
      headers: { "x-consul-token": typeof this.token === "string" ? this.token : this.token() },
      body,
      // On a server error, try the next server, which may still reach the leader. This is safe for writes: a
      // check-and-set cannot apply twice.
      skip: ({ status }: HttpResponse) => status >= 500,
    };
    if (!isRead) return requestWithFailover("Consul", this.addresses, path, options);
    const response = await allowInDryRun("read", () =>
      requestHedged("Consul", this.addresses, path, { ...options, hedgeAfter: HEDGE_AFTER }),
    );
    this.addresses = [...new Set([response.address, ...this.addresses])];
    return response;
  }
}

const isFiltered = ({ headers }: HttpResponse): boolean => headers["x-consul-results-filtered-by-acls"] === "true";

const wasApplied = (key: string, response: HttpResponse): boolean =>
  requireStatus200(response, `Consul's key ${key}`).text.trim() === "true";

const accessDenied = (action: string): Error =>
  new ConsulKeyAccessDenied(
    `the token may not ${action}; use the cutover operator's (terraform output -raw operator-consul-token of the cutover stack)`,
  );
