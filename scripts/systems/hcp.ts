/** Client for HCP Terraform and Terraform Enterprise. Paths and names follow HashiCorp's client, go-tfe v1.111.2. */
import { createHash } from "node:crypto";
import { z } from "zod";
import { parseJson } from "../command/json";
import { parseJsonBody, request, UnexpectedResponse, type TransportOptions } from "./http";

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
  data: z.array(idSchema.extend({ attributes: z.object({ key: z.string(), category: z.string() }) })),
});
const variableSetsSchema = z.object({
  data: z.array(idSchema.extend({ attributes: z.object({ global: z.boolean().default(false) }) })),
});
const triggersSchema = z.object({
  data: z.array(idSchema.extend({ relationships: z.object({ sourceable: z.object({ data: idSchema }) }) })),
});

const lockSchema = z.object({ data: idSchema });
const stateSchema = z.object({ data: z.object({ attributes: z.object({ "hosted-state-download-url": z.string() }) }) });

const errorSchema = z.object({
  errors: z.array(z.union([z.string(), z.object({ title: z.string().nullish(), detail: z.string().nullish() })])),
});

/** An error response from HCP Terraform, with the reasons that it gave. */
export class HcpError extends UnexpectedResponse {
  constructor(status: number, what: string, reasons: readonly string[]) {
    super(status, what);
    if (reasons.length > 0) this.message += `: ${reasons.join("; ")}`;
  }
}

export interface HcpWorkspace {
  readonly id: string;
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly projectId: string | undefined;
  readonly agentPoolId: string | undefined;
}

interface RunTrigger {
  readonly id: string;
  /** ID of the run trigger's source workspace. An apply there queues a run in this workspace. */
  readonly sourceId: string;
}

/** The JSON:API media type. */
const CONTENT_TYPE = "application/vnd.api+json";

export class HcpClient {
  /** @param address base URL, such as "https://app.terraform.io" */
  constructor(
    private readonly address: string,
    private readonly organization: string,
    private readonly token: string,
    private readonly transport: TransportOptions = {},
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
    await this.send("DELETE", `/run-triggers/${triggerId}`, undefined, [204]);
  }

  /**
   * Returns the names of a workspace's environment variables, including those from variable sets. The API never returns
   * sensitive values.
   */
  async variables(id: string): Promise<string[]> {
    return [
      ...(await this.keys(`/workspaces/${id}/vars`)),
      ...(await this.variableSetKeys(`/workspaces/${id}/varsets`)),
    ];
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
    await this.send(
      "POST",
      `/workspaces/${id}/vars`,
      { data: { type: "vars", attributes: { key, value, description, category: "env", hcl: false, sensitive: true } } },
      [201],
      value,
    );
  }

  /** Text of a workspace's current state; undefined when it has none. */
  async state(id: string): Promise<string | undefined> {
    const response = await this.send("GET", `/workspaces/${id}/current-state-version`, undefined, [200, 404]);
    if (response === undefined) return undefined;
    const at = new URL(stateSchema.parse(response).data.attributes["hosted-state-download-url"]);
    const what = "HCP Terraform's download of a state";
    const first = await request(at.href, {
      ...this.transport,
      headers: at.origin === this.address ? this.authHeader() : {},
    });
    // Follow a redirect to the state file without the API token: its download URL is pre-signed.
    const file =
      first.headers.location === undefined
        ? first
        : await request(new URL(first.headers.location, at).href, this.transport);
    if (file.status !== 200) throw new HcpError(file.status, what, parseErrors(file.text));
    return file.text;
  }

  /**
   * Uploads a state as the workspace's current version. HCP Terraform rejects it if the current state is newer or has a
   * different lineage. Proceeds if the workspace is already locked: an interrupted call may have left the lock, and HCP
   * Terraform rejects the upload if another user holds it.
   */
  async writeState(
    id: string,
    text: string,
    { serial, lineage }: { readonly serial: number; readonly lineage: string },
  ): Promise<void> {
    const locked = lockSchema.safeParse(
      await this.send("POST", `/workspaces/${id}/actions/lock`, { reason: "gvfx moves a state" }, [200, 409]),
    ).success;
    const unlock = (): Promise<unknown> => this.send("POST", `/workspaces/${id}/actions/unlock`, undefined, [200]);
    const attributes = {
      serial,
      lineage,
      md5: createHash("md5").update(text).digest("hex"),
      state: Buffer.from(text).toString("base64"),
    };
    try {
      await this.send(
        "POST",
        `/workspaces/${id}/state-versions`,
        { data: { type: "state-versions", attributes } },
        [201],
        attributes.state,
      );
    } catch (error) {
      if (locked) await unlock().catch(() => undefined);
      throw error;
    }
    await unlock();
  }

  private async findIdByName(path: string, name: string): Promise<string | undefined> {
    return (await this.fetchAllPages(path, (response) => namedResourcesSchema.parse(response).data)).find(
      ({ attributes }) => attributes.name === name,
    )?.id;
  }

  private async keys(path: string): Promise<string[]> {
    return (await this.fetchAllPages(path, (response) => variablesSchema.parse(response).data))
      .filter(({ attributes }) => attributes.category === "env")
      .map(({ attributes }) => attributes.key);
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
    return (await Promise.all(sets.map(({ id }) => this.keys(`/varsets/${id}/relationships/vars`)))).flat();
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
   * Sends a request to the HCP Terraform API.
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
    const response = await request(`${this.address}/api/v2${path}`, {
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

const stateConsumersBody = (ids: readonly string[]): object => ({
  data: ids.map((id) => ({ id, type: "workspaces" })),
});
const project = (id: string): object => ({ project: { data: { id, type: "projects" } } });
