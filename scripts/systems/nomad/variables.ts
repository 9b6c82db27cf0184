/** Lists, reads, creates and locks Nomad variables. */
import { z } from "zod";
import pMap from "p-map";
import { parseJsonBody, type HttpResponse } from "../http";
import { extractServerErrorMessage } from "../store-error";
import { NomadApi, type NomadEndpoint } from "./api";
import { variableSchema } from "./schemas";

export type VariableItems = Readonly<Record<string, string>>;

/** Number of variables read concurrently: a quarter of the connections that Nomad allows a client. */
const READ_CONCURRENCY = 25;

export class NomadVariablesClient {
  private readonly api: NomadApi;

  /** @param tokenAdvice tells the operator which token is needed, in the error for a denied request */
  constructor(
    endpoint: NomadEndpoint,
    private readonly tokenAdvice: string = "the cutover operator's (terraform output -raw operator-nomad-token of the cutover stack)",
  ) {
    this.api = new NomadApi(endpoint);
  }

  /** Lists the variable paths below a folder, sorted; all paths if no folder is given. */
  async list(folder?: string): Promise<string[]> {
    return (await this.listMetadata(folder, z.object({ Path: z.string() }))).map(({ Path }) => Path).sort();
  }

  /** Returns when each variable below a folder was last written, in milliseconds since the epoch. */
  async listWriteTimes(folder: string): Promise<Map<string, number>> {
    const variables = await this.listMetadata(folder, z.object({ Path: z.string(), ModifyTime: z.number() }));
    return new Map(variables.map(({ Path, ModifyTime }) => [Path, ModifyTime / 1e6]));
  }

  private async listMetadata<T>(folder: string | undefined, schema: z.ZodType<T>): Promise<T[]> {
    const response = await this.send("GET", `/v1/vars?prefix=${folder === undefined ? "" : `${folder}/`}`);
    const listed = this.requireSuccess(response, `listing ${folder ?? "its variables"}`);
    return z.array(schema).parse(parseJsonBody(listed, "Nomad's list of variables"));
  }

  /** Returns a variable's items. @throws Error when the request fails or the variable does not exist */
  async read(path: string): Promise<VariableItems> {
    const response = await this.send("GET", `/v1/var/${path}`);
    return variableSchema.parse(parseJsonBody(this.requireSuccess(response, `reading ${path}`), "Nomad's variable"))
      .Items;
  }

  /** Returns a variable's items and its index for `replace`, or undefined if it does not exist. */
  async find(path: string): Promise<{ items: VariableItems; index: number } | undefined> {
    const response = await this.send("GET", `/v1/var/${path}`);
    if (response.status === 404) return undefined;
    const body = parseJsonBody(this.requireSuccess(response, `reading ${path}`), "Nomad's variable");
    const { Items, ModifyIndex } = variableSchema.extend({ ModifyIndex: z.number() }).parse(body);
    return { items: Items, index: ModifyIndex };
  }

  /** Reads several variables, and returns their items in the order of `paths`. */
  async readAll(paths: readonly string[]): Promise<VariableItems[]> {
    return pMap(paths, (path) => this.read(path), { concurrency: READ_CONCURRENCY });
  }

  async remove(path: string): Promise<void> {
    this.requireSuccess(await this.send("DELETE", `/v1/var/${path}`), `removing ${path}`);
  }

  /** Creates a variable. @returns false when it exists already */
  create(path: string, items: VariableItems): Promise<boolean> {
    return this.replace(path, items, 0);
  }

  /** Writes a variable with check-and-set. @returns false when it has changed since `index` */
  async replace(path: string, items: VariableItems, index: number): Promise<boolean> {
    const response = await this.send("PUT", `/v1/var/${path}?cas=${index}`, { Path: path, Items: items });
    if (response.status === 409) return false;
    this.requireSuccess(response, `writing ${path}`);
    return true;
  }

  /**
   * Acquires a variable's lock, and writes its items.
   * @param ttl a Go duration of at least 10 s (nomad/structs/variables.go, minVariableLockTTL)
   * @returns false when another holder has the lock
   */
  async lock(
    path: string,
    items: VariableItems,
    { id, ttl, delay }: { readonly id: string; readonly ttl: string; readonly delay: string },
  ): Promise<boolean> {
    const response = await this.send("PUT", `/v1/var/${path}?lock-acquire`, {
      Path: path,
      Items: items,
      Lock: { ID: id, TTL: ttl, LockDelay: delay },
    });
    // On a conflict, try to renew the lock: this caller may already hold it if an earlier response was lost.
    if (response.status === 409) return this.renew(path, id);
    this.requireSuccess(response, `taking the lock ${path}`);
    return true;
  }

  /** Renews a variable's lock. @returns whether `id` still holds the lock */
  async renew(path: string, id: string): Promise<boolean> {
    return this.updateLock("lock-renew", path, id);
  }

  /** Releases a variable's lock without changing its items. @returns whether `id` held the lock */
  async release(path: string, id: string): Promise<boolean> {
    return this.updateLock("lock-release", path, id);
  }

  private async updateLock(operation: string, path: string, id: string): Promise<boolean> {
    // Send no items: Nomad rejects a lock release that includes any.
    const response = await this.send("PUT", `/v1/var/${path}?${operation}`, { Path: path, Lock: { ID: id } });
    if (response.status === 409 || response.status === 404) return false;
    this.requireSuccess(response, `the lock ${path}`);
    return true;
  }

  private requireSuccess(response: HttpResponse, what: string): HttpResponse {
    if (response.status === 200 || response.status === 204) return response;
    const reason =
      response.status === 403 ? `permission denied; use ${this.tokenAdvice}` : extractServerErrorMessage(response);
    throw new Error(`Nomad answered ${response.status} to ${what}${reason && `: ${reason}`}`);
  }

  private send(
    method: "GET" | "PUT" | "DELETE",
    path: string,
    body?: Readonly<Record<string, unknown>>,
  ): Promise<HttpResponse> {
    const { namespace } = this.api.endpoint;
    return this.api.send(path, { method, ...(body ? { body: { Namespace: namespace, ...body } } : {}) });
  }
}
