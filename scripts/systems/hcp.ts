/** Client for HCP Terraform and Terraform Enterprise. Paths and names follow HashiCorp's client, go-tfe v1.111.2. */
import { createHash } from "node:crypto";
import { z } from "zod";
import { parseJson } from "../command/json";
import { quoteServerText } from "../command/plain-text";
import { requestWithRetries, type HcpRetryOptions } from "./hcp-retry";
import { parseJsonBody, UnexpectedResponse, type TransportOptions } from "./http";

const idSchema = z.object({ id: z.string() });
const paginationSchema = z.object({
  meta: z.object({ pagination: z.object({ "next-page": z.number().nullable() }) }).optional(),
});
const workspaceSchema = z.object({
  data: idSchema.extend({
    attributes: z.record(z.string(), z.unknown()),
    relationships: z
      .record(z.string(), z.object({ data: z.union([idSchema, z.array(idSchema), z.null()]).optional() }))
      .default({}),
  }),
});
const namedResourcesSchema = z.object({
  data: z.array(idSchema.extend({ attributes: z.object({ name: z.string() }) })),
});
const idsSchema = z.object({ data: z.array(idSchema) });
const variablesSchema = z.object({
  data: z.array(
    idSchema.extend({
      attributes: z.object({ key: z.string(), category: z.string(), description: z.string().nullish() }),
    }),
  ),
});
const variableSetsSchema = z.object({
  data: z.array(idSchema.extend({ attributes: z.object({ global: z.boolean().default(false) }) })),
});
const triggersSchema = z.object({
  data: z.array(idSchema.extend({ relationships: z.object({ sourceable: z.object({ data: idSchema }) }) })),
});

const stateSchema = z.object({ data: z.object({ attributes: z.object({ "hosted-state-download-url": z.string() }) }) });

const errorSchema = z.object({
  errors: z.array(z.union([z.string(), z.object({ title: z.string().nullish(), detail: z.string().nullish() })])),
});

/** An error response from HCP Terraform, with the reasons that it gave. */
export class HcpError extends UnexpectedResponse {
  /** @param retried whether the request was repeated, so that an earlier attempt may have taken effect */
  constructor(
    status: number,
    what: string,
    reasons: readonly string[],
    readonly retried = false,
  ) {
    super(status, what);
    if (reasons.length > 0) this.message += `: ${quoteServerText(reasons.join("; "))}`;
  }
}

export interface HcpVariable {
  readonly id: string;
  readonly key: string;
  readonly description?: string | null;
}

/**
 * Who holds a workspace's lock. "gvfx" is {@link HcpClient.lock}; "unknown" means that the server does not report the
 * reasons for locks.
 */
export type HcpLockHolder = "nobody" | "gvfx" | "other" | "unknown";

export interface HcpWorkspace {
  readonly id: string;
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly projectId: string | undefined;
  readonly agentPoolId: string | undefined;
  readonly lockHolder: HcpLockHolder;
}

interface RunTrigger {
  readonly id: string;
  /** ID of the run trigger's source workspace. An apply there queues a run in this workspace. */
  readonly sourceId: string;
}

/** The JSON:API media type. */
const CONTENT_TYPE = "application/vnd.api+json";
const SENSITIVE_VARIABLE = { category: "env", hcl: false, sensitive: true } as const;
/** Identifies this client's locks, including those that an earlier run left. */
const LOCK_REASON = "gvfx moves a state";

export class HcpClient {
  /** @param address base URL, such as "https://app.terraform.io" */
  constructor(
    private readonly address: string,
    private readonly organization: string,
    private readonly token: string,
    private readonly transport: TransportOptions & HcpRetryOptions = {},
  ) {}

  async project(name: string): Promise<string | undefined> {
    return this.findIdByName(
      `/organizations/${this.organization}/projects?filter%5Bnames%5D=${encodeURIComponent(name)}`,
      name,
    );
  }

  async createProject(name: string): Promise<string> {
    return this.create(`/organizations/${this.organization}/projects`, { type: "projects", attributes: { name } });
  }

  async agentPool(name: string): Promise<string | undefined> {
    return this.findIdByName(`/organizations/${this.organization}/agent-pools?q=${encodeURIComponent(name)}`, name);
  }

  async workspace(name: string): Promise<HcpWorkspace | undefined> {
    const response = await this.send(
      "GET",
      `/organizations/${this.organization}/workspaces/${encodeURIComponent(name)}`,
      undefined,
      [200, 404],
    );
    if (response === undefined) return undefined;
    const { data } = workspaceSchema.parse(response);
    const related = (relation: string): string | undefined => {
      const to = data.relationships[relation]?.data;
      return to && !Array.isArray(to) ? to.id : undefined;
    };
    return {
      id: data.id,
      attributes: data.attributes,
      lockHolder: findLockHolder(data.attributes),
      projectId: related("project"),
      agentPoolId:
        related("agent-pool") ??
        (typeof data.attributes["agent-pool-id"] === "string" ? data.attributes["agent-pool-id"] : undefined),
    };
  }

  async createWorkspace(attributes: object, projectId: string): Promise<string> {
    return this.create(`/organizations/${this.organization}/workspaces`, {
      type: "workspaces",
      attributes,
      relationships: project(projectId),
    });
  }

  async updateWorkspace(id: string, attributes: object, projectId: string): Promise<void> {
    await this.send(
      "PATCH",
      `/workspaces/${id}`,
      { data: { type: "workspaces", attributes, relationships: project(projectId) } },
      [200],
    );
  }

  /** Returns the IDs of the workspaces that may read a workspace's state. */
  async stateReaders(id: string): Promise<string[]> {
    return (
      await this.fetchAllPages(
        `/workspaces/${id}/relationships/remote-state-consumers`,
        (response) => idsSchema.parse(response).data,
      )
    ).map((reader) => reader.id);
  }

  /** Allows additional workspaces to read a workspace's state. */
  async addStateReaders(id: string, readers: readonly string[]): Promise<void> {
    await this.send(
      "POST",
      `/workspaces/${id}/relationships/remote-state-consumers`,
      stateConsumersBody(readers),
      [204],
    );
  }

  async removeStateReaders(id: string, readers: readonly string[]): Promise<void> {
    await this.send(
      "DELETE",
      `/workspaces/${id}/relationships/remote-state-consumers`,
      stateConsumersBody(readers),
      [204],
    );
  }

  async triggers(id: string): Promise<RunTrigger[]> {
    return (
      await this.fetchAllPages(
        `/workspaces/${id}/run-triggers?filter%5Brun-trigger%5D%5Btype%5D=inbound`,
        (response) => triggersSchema.parse(response).data,
      )
    ).map((trigger) => ({ id: trigger.id, sourceId: trigger.relationships.sourceable.data.id }));
  }

  async createTrigger(id: string, sourceId: string): Promise<void> {
    await this.send(
      "POST",
      `/workspaces/${id}/run-triggers`,
      { data: { relationships: { sourceable: { data: { id: sourceId, type: "workspaces" } } } } },
      [201],
    );
  }

  async removeTrigger(triggerId: string): Promise<void> {
    await this.send("DELETE", `/run-triggers/${triggerId}`, undefined, [204, 404]);
  }

  /** Returns a workspace's own environment variables. The API never returns sensitive values. */
  async variables(id: string): Promise<HcpVariable[]> {
    return this.listVariables(`/workspaces/${id}/vars`);
  }

  /** Returns the names of the environment variables that variable sets give a workspace. */
  async inheritedVariables(id: string): Promise<string[]> {
    return this.variableSetKeys(`/workspaces/${id}/varsets`);
  }

  /**
   * Returns the names of the environment variables that variable sets give every workspace in a project.
   * @param projectId undefined for global sets only
   */
  async sharedVariables(projectId: string | undefined): Promise<string[]> {
    return [
      ...(await this.variableSetKeys(`/organizations/${this.organization}/varsets`, true)),
      ...(projectId === undefined ? [] : await this.variableSetKeys(`/projects/${projectId}/varsets`)),
    ];
  }

  /** Creates a sensitive (write-only) environment variable in a workspace. */
  async createVariable(id: string, key: string, value: string, description: string): Promise<void> {
    const attributes = { key, value, description, ...SENSITIVE_VARIABLE };
    await this.send("POST", `/workspaces/${id}/vars`, { data: { type: "vars", attributes } }, [201], value);
  }

  async replaceVariable(id: string, variableId: string, value: string, description: string): Promise<void> {
    const data = { id: variableId, type: "vars", attributes: { value, description, ...SENSITIVE_VARIABLE } };
    await this.send("PATCH", `/workspaces/${id}/vars/${variableId}`, { data }, [200], value);
  }

  /** Text of a workspace's current state; undefined when it has none. */
  async state(id: string): Promise<string | undefined> {
    const response = await this.send("GET", `/workspaces/${id}/current-state-version`, undefined, [200, 404]);
    if (response === undefined) return undefined;
    const at = new URL(stateSchema.parse(response).data.attributes["hosted-state-download-url"]);
    const what = "HCP Terraform's download of a state";
    const first = await requestWithRetries(at.href, {
      ...this.transport,
      headers: at.origin === this.address ? this.authHeader() : {},
    });
    // Follow a redirect to the state file without the API token: its download URL is pre-signed.
    const file =
      first.headers.location === undefined
        ? first
        : await requestWithRetries(new URL(first.headers.location, at).href, this.transport);
    if (file.status !== 200) throw new HcpError(file.status, what, parseErrors(file.text));
    return file.text;
  }

  /** Locks a workspace. Returns false if it was already locked, which an earlier attempt of this call may have done. */
  async lock(id: string): Promise<boolean> {
    const response = await this.send("POST", `/workspaces/${id}/actions/lock`, { reason: LOCK_REASON }, [200, 409]);
    return z.object({ data: idSchema }).safeParse(response).success;
  }

  /**
   * Asks to unlock a workspace. Status 409 is no error: the workspace may be unlocked already, or locked by another
   * user. Read the workspace to see the result.
   */
  async unlock(id: string): Promise<void> {
    await this.send("POST", `/workspaces/${id}/actions/unlock`, undefined, [200, 409]);
  }

  /**
   * Uploads a state as the workspace's current version. HCP Terraform rejects it unless this user holds the lock, and
   * the current state is an older one of the same lineage.
   */
  async uploadState(
    id: string,
    text: string,
    { serial, lineage }: { readonly serial: number; readonly lineage: string },
  ): Promise<void> {
    const state = Buffer.from(text).toString("base64");
    const attributes = { serial, lineage, md5: createHash("md5").update(text).digest("hex"), state };
    await this.send(
      "POST",
      `/workspaces/${id}/state-versions`,
      { data: { type: "state-versions", attributes } },
      [201],
      state,
    );
  }

  private async findIdByName(path: string, name: string): Promise<string | undefined> {
    return (await this.fetchAllPages(path, (response) => namedResourcesSchema.parse(response).data)).find(
      ({ attributes }) => attributes.name === name,
    )?.id;
  }

  private async listVariables(path: string): Promise<HcpVariable[]> {
    return (await this.fetchAllPages(path, (response) => variablesSchema.parse(response).data))
      .filter(({ attributes }) => attributes.category === "env")
      .map(({ id, attributes: { key, description } }) => ({ id, key, description }));
  }

  /**
   * Returns the environment variable names in the variable sets at `path`. Treats 404 as empty: the token may not see
   * variable sets, or the installation has none.
   */
  private async variableSetKeys(path: string, globalOnly = false): Promise<string[]> {
    const sets = (
      await this.fetchAllPages(
        path,
        (response) => (response === undefined ? [] : variableSetsSchema.parse(response).data),
        [200, 404],
      )
    ).filter(({ attributes }) => attributes.global || !globalOnly);
    const variables = await Promise.all(sets.map(({ id }) => this.listVariables(`/varsets/${id}/relationships/vars`)));
    return variables.flat().map(({ key }) => key);
  }

  private async create(path: string, data: object): Promise<string> {
    return z.object({ data: idSchema }).parse(await this.send("POST", path, { data }, [201])).data.id;
  }

  /** Fetches all pages of a list. */
  private async fetchAllPages<T>(
    path: string,
    read: (response: unknown) => readonly T[],
    accepted: readonly number[] = [200],
  ): Promise<T[]> {
    const found: T[] = [];
    for (let page: number | null = 1; page !== null;) {
      const response = await this.send(
        "GET",
        `${path}${path.includes("?") ? "&" : "?"}page%5Bsize%5D=100&page%5Bnumber%5D=${page}`,
        undefined,
        accepted,
      );
      found.push(...read(response));
      page = paginationSchema.parse(response ?? {}).meta?.pagination["next-page"] ?? null;
    }
    return found;
  }

  private authHeader(): { readonly authorization: string } {
    return { authorization: `Bearer ${this.token}` };
  }

  /**
   * Sends a request to the HCP Terraform API, with retries. As in go-tfe, that includes create requests: the API
   * rejects a duplicate name, key or state serial.
   * @param secret a value in the body to redact from error messages.
   * @default none
   * @returns the response body; undefined for 204 and for an accepted 404
   */
  private async send(
    method: "GET" | "POST" | "PATCH" | "DELETE",
    path: string,
    body: object | undefined,
    accepted: readonly number[],
    secret?: string,
  ): Promise<unknown> {
    const what = `HCP Terraform's ${method} ${path.replace(/\?.*/, "")}`;
    const response = await requestWithRetries(`${this.address}/api/v2${path}`, {
      ...this.transport,
      method,
      headers: { ...this.authHeader(), ...(body === undefined ? {} : { "content-type": CONTENT_TYPE }) },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    if (!accepted.includes(response.status))
      throw new HcpError(
        response.status,
        what,
        parseErrors(response.text).map((reason) =>
          secret === undefined ? reason : reason.replaceAll(secret, "(its value)"),
        ),
        response.retried,
      );
    return response.status === 204 || response.status === 404 ? undefined : parseJsonBody(response, what);
  }
}

/**
 * Extracts the messages from an error response, such as "Name has already been taken". Prefers each error's detail to
 * its title.
 */
function parseErrors(text: string): string[] {
  const { data } = errorSchema.safeParse(parseJson(text));
  return (data?.errors ?? []).flatMap(
    (error) => (typeof error === "string" ? error : (error.detail ?? error.title)) ?? [],
  );
}

function findLockHolder({ locked, "locked-reason": reason }: HcpWorkspace["attributes"]): HcpLockHolder {
  if (locked !== true) return "nobody";
  return reason === undefined ? "unknown" : reason === LOCK_REASON ? "gvfx" : "other";
}

const stateConsumersBody = (ids: readonly string[]): object => ({
  data: ids.map((id) => ({ id, type: "workspaces" })),
});
const project = (id: string): object => ({ project: { data: { id, type: "projects" } } });
