/** Lists, reads, creates and locks Nomad variables. */
import { z } from "zod";
import { json, type HttpResponse } from "../http";
import { NomadApi, type NomadEndpoint } from "./api";
import { variableSchema } from "./schemas";

export type VariableItems = Readonly<Record<string, string>>;

/** Variables read at once. */
const READ_CONCURRENCY = 8;

export class NomadVariables {
  private readonly api: NomadApi;

  constructor(endpoint: NomadEndpoint) {
    this.api = new NomadApi(endpoint);
  }

  /** Paths below a folder, sorted; without one, all. */
  async list(folder?: string): Promise<string[]> {
    const response = await this.send("GET", `/v1/vars?prefix=${folder === undefined ? "" : `${folder}/`}`);
    return z
      .array(z.object({ Path: z.string() }))
      .parse(json(this.requireSuccess(response, `listing ${folder ?? "its variables"}`), "Nomad's list of variables"))
      .map(({ Path }) => Path)
      .sort();
  }

  /** @throws Error also when there is none */
  async read(path: string): Promise<VariableItems> {
    const response = await this.send("GET", `/v1/var/${path}`);
    return variableSchema.parse(json(this.requireSuccess(response, `reading ${path}`), "Nomad's variable")).Items;
  }

  /** In the order of the paths. */
  async readAll(paths: readonly string[]): Promise<VariableItems[]> {
    const read: VariableItems[] = [];
    for (let at = 0; at < paths.length; at += READ_CONCURRENCY)
      read.push(...(await Promise.all(paths.slice(at, at + READ_CONCURRENCY).map((path) => this.read(path)))));
    return read;
  }

  async remove(path: string): Promise<void> {
    this.requireSuccess(await this.send("DELETE", `/v1/var/${path}`), `removing ${path}`);
  }

  /** Creates a variable. @returns false when it exists already */
  async create(path: string, items: VariableItems): Promise<boolean> {
    const response = await this.send("PUT", `/v1/var/${path}?cas=0`, { Path: path, Items: items });
    if (response.status === 409) return false;
    this.requireSuccess(response, `writing ${path}`);
    return true;
  }

  /**
   * Takes a variable's lock, and writes its items.
   * @param ttl as Nomad writes durations, at least 10 s (nomad/structs/variables.go, minVariableLockTTL)
   * @returns false when another holder has it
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
    // The lock may be this holder's own, if an earlier response was lost.
    if (response.status === 409) return this.renew(path, id);
    this.requireSuccess(response, `taking the lock ${path}`);
    return true;
  }

  /** @returns whether the lock is still that one */
  async renew(path: string, id: string): Promise<boolean> {
    return this.updateLock("lock-renew", path, id);
  }

  /** Leaves the items as they are. @returns whether the lock was that one */
  async release(path: string, id: string): Promise<boolean> {
    return this.updateLock("lock-release", path, id);
  }

  private async updateLock(operation: string, path: string, id: string): Promise<boolean> {
    // Without items: Nomad refuses a release that has any.
    const response = await this.send("PUT", `/v1/var/${path}?${operation}`, { Path: path, Lock: { ID: id } });
    if (response.status === 409 || response.status === 404) return false;
    this.requireSuccess(response, `the lock ${path}`);
    return true;
  }

  private requireSuccess(response: HttpResponse, what: string): HttpResponse {
    if (response.status === 200 || response.status === 204) return response;
    throw new Error(
      `Nomad answered ${response.status} to ${what}${response.status === 403 ? ": permission denied; use the cutover operator's (terraform output -raw operator-nomad-token of the cutover stack)" : ""}`,
    );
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
