/**
 * An organization in the HCP Terraform double: projects, agent pools, workspaces, remote state consumers and variables.
 * Based on go-tfe v1.111.2: organization.go, project.go, agent_pool.go, workspace.go, run_trigger.go, variable.go,
 * variable_set.go.
 */
import { DONE, found, made, NOT_FOUND, page, refused, type Reply, type Request, type Route } from "./protocol";

export interface Variable {
  readonly key: string;
  readonly value: string;
  readonly sensitive: boolean;
  /** Whether this is an environment variable or a Terraform variable. @default "env" */
  readonly category?: "env" | "terraform";
}

export interface VariableSet {
  readonly id: string;
  readonly name: string;
  /** Whether the variable set applies to every workspace of the organization. */
  readonly global: boolean;
  /** Ids of the projects that the variable set applies to. */
  readonly projects: readonly string[];
  readonly workspaces: readonly string[];
  readonly variables: readonly Variable[];
}

export interface Workspace {
  readonly id: string;
  readonly attributes: Record<string, unknown>;
  project: string;
  readers: string[];
  triggers: { readonly id: string; readonly source: string }[];
  variables: Variable[];
  /** Whether the workspace is locked by a user other than the owner of the double's token. */
  lockedByOther?: boolean;
}

interface Document {
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly relationships?: { readonly project?: Related; readonly sourceable?: Related };
}
interface Related {
  readonly data: { readonly id: string };
}

/** Attributes of a new workspace, unless the request sets them. */
const DEFAULTS = {
  "execution-mode": "remote",
  "auto-apply": false,
  "global-remote-state": false,
  "project-remote-state": false,
  "terraform-version": "1.11.4",
  "working-directory": "",
  locked: false,
};
/** Workspace permissions reported to every client: those of an administrator. */
const PERMISSIONS = {
  "can-update": true,
  "can-lock": true,
  "can-unlock": true,
  "can-force-unlock": true,
  "can-queue-run": true,
  "can-queue-apply": true,
  "can-read-settings": true,
  "can-update-variable": true,
};

export class Organization {
  /** Project ids by name. */
  readonly projects = new Map<string, string>();
  readonly pools = new Map<string, string>([["on-the-tailnet", "apool-1"]]);
  readonly workspaces: Workspace[] = [];
  readonly variableSets: VariableSet[] = [];
  private serial = 0;

  /** @param operations whether the organization runs Terraform remotely; otherwise the client runs it */
  constructor(
    readonly name: string,
    private readonly operations: boolean,
    private readonly pageSize: number,
  ) {}

  workspace(name: string): Workspace | undefined {
    return this.workspaces.find(({ attributes }) => attributes.name === name);
  }

  nameOf(id: string): string {
    return String(this.withId(id)?.attributes.name);
  }

  withId(id: string): Workspace | undefined {
    return this.workspaces.find((workspace) => workspace.id === id);
  }

  newId(kind: string): string {
    return `${kind}-${(this.serial += 1)}`;
  }

  document({ id, attributes, project }: Workspace): object {
    return {
      id,
      type: "workspaces",
      attributes: { ...attributes, permissions: PERMISSIONS },
      relationships: {
        project: { data: { id: project, type: "projects" } },
        organization: { data: { id: this.name, type: "organizations" } },
      },
    };
  }

  routes(): Route[] {
    const own = `^/organizations/${this.name}`;
    const list = (request: Request, entries: readonly object[]): Reply => page(request, entries, this.pageSize);
    const named = (type: string, names: ReadonlyMap<string, string>): object[] =>
      [...names].map(([name, id]) => ({ id, type, attributes: { name } }));
    const of =
      (answer: (workspace: Workspace, request: Request) => Reply) =>
      (request: Request, id: string): Reply => {
        const workspace = this.withId(id);
        return workspace ? answer(workspace, request) : NOT_FOUND;
      };
    const sets = (request: Request, holds: (set: VariableSet) => boolean): Reply =>
      list(
        request,
        this.variableSets
          .filter(holds)
          .map(({ id, name, global }) => ({ id, type: "varsets", attributes: { name, global } })),
      );
    return [
      [
        "GET",
        new RegExp(`${own}/entitlement-set$`),
        () =>
          found({
            id: "org-1",
            type: "entitlement-sets",
            attributes: { operations: this.operations, "state-storage": true, agents: this.operations },
          }),
      ],
      ["GET", new RegExp(`${own}/projects$`), (request) => list(request, named("projects", this.projects))],
      [
        "POST",
        new RegExp(`${own}/projects$`),
        ({ data }) => this.createProject(String((data as Document).attributes.name)),
      ],
      ["GET", new RegExp(`${own}/agent-pools$`), (request) => list(request, named("agent-pools", this.pools))],
      ["GET", new RegExp(`${own}/varsets$`), (request) => sets(request, () => true)],
      ["POST", new RegExp(`${own}/workspaces$`), ({ data }) => this.createWorkspace(data as Document)],
      [
        "GET",
        new RegExp(`${own}/workspaces/([^/]+)$`),
        (_request, name) => {
          const workspace = this.workspace(decodeURIComponent(name));
          return workspace ? found(this.document(workspace)) : NOT_FOUND;
        },
      ],
      ["GET", /^\/workspaces\/([^/]+)$/, of((workspace) => found(this.document(workspace)))],
      [
        "PATCH",
        /^\/workspaces\/([^/]+)$/,
        of((workspace, { data }) => {
          const { attributes, relationships } = data as Document;
          Object.assign(workspace.attributes, attributes);
          workspace.project = relationships?.project?.data.id ?? workspace.project;
          return found(this.document(workspace));
        }),
      ],
      [
        "GET",
        /^\/workspaces\/([^/]+)\/relationships\/remote-state-consumers$/,
        of(({ readers }, request) =>
          list(
            request,
            readers.map((id) => ({ id, type: "workspaces" })),
          ),
        ),
      ],
      [
        "POST",
        /^\/workspaces\/([^/]+)\/relationships\/remote-state-consumers$/,
        of((workspace, { data }) => this.share(workspace, data, true)),
      ],
      [
        "DELETE",
        /^\/workspaces\/([^/]+)\/relationships\/remote-state-consumers$/,
        of((workspace, { data }) => this.share(workspace, data, false)),
      ],
      [
        "GET",
        /^\/workspaces\/([^/]+)\/run-triggers$/,
        of(({ triggers }, request) =>
          list(
            request,
            triggers.map(({ id, source }) => ({
              id,
              type: "run-triggers",
              relationships: { sourceable: { data: { id: source, type: "workspaces" } } },
            })),
          ),
        ),
      ],
      [
        "POST",
        /^\/workspaces\/([^/]+)\/run-triggers$/,
        of((workspace, { data }) => {
          const trigger = { id: this.newId("rt"), source: (data as Document).relationships!.sourceable!.data.id };
          workspace.triggers.push(trigger);
          return made({ id: trigger.id, type: "run-triggers" });
        }),
      ],
      [
        "DELETE",
        /^\/run-triggers\/(.+)$/,
        (_request, trigger) => {
          for (const workspace of this.workspaces)
            workspace.triggers = workspace.triggers.filter(({ id }) => id !== trigger);
          return DONE;
        },
      ],
      [
        "GET",
        /^\/workspaces\/([^/]+)\/vars$/,
        of(({ variables }, request) => list(request, variables.map(variableDocument))),
      ],
      [
        "POST",
        /^\/workspaces\/([^/]+)\/vars$/,
        of((workspace, { data }) => {
          const variable = (data as Document).attributes as unknown as Variable;
          if (workspace.variables.some(({ key }) => key === variable.key))
            return refused(422, "invalid attribute", "Key has already been taken");
          workspace.variables.push({ key: variable.key, value: variable.value, sensitive: variable.sensitive });
          return made(variableDocument(variable, workspace.variables.length));
        }),
      ],
      [
        "GET",
        /^\/workspaces\/([^/]+)\/varsets$/,
        (request, id) => sets(request, ({ workspaces }) => workspaces.includes(id)),
      ],
      [
        "GET",
        /^\/projects\/([^/]+)\/varsets$/,
        (request, id) => sets(request, ({ projects }) => projects.includes(id)),
      ],
      [
        "GET",
        /^\/varsets\/([^/]+)\/relationships\/vars$/,
        (request, id) =>
          list(request, (this.variableSets.find((set) => set.id === id)?.variables ?? []).map(variableDocument)),
      ],
    ];
  }

  private createProject(name: string): Reply {
    if (this.projects.has(name)) return refused(422, "invalid attribute", "Name has already been taken");
    const id = this.newId("prj");
    this.projects.set(name, id);
    return made({ id, type: "projects", attributes: { name } });
  }

  private createWorkspace({ attributes, relationships }: Document): Reply {
    if (this.workspace(String(attributes.name)))
      return refused(422, "invalid attribute", "Name has already been taken");
    const workspace: Workspace = {
      id: this.newId("ws"),
      attributes: { ...DEFAULTS, ...attributes },
      project: relationships?.project?.data.id ?? "prj-default",
      readers: [],
      triggers: [],
      variables: [],
    };
    this.workspaces.push(workspace);
    return made(this.document(workspace));
  }

  private share(workspace: Workspace, data: unknown, may: boolean): Reply {
    const named = (data as readonly { readonly id: string }[]).map(({ id }) => id);
    // go-tfe never sends an empty list when it adds or removes consumers.
    if (named.length === 0) return refused(422, "invalid attribute", "Data can't be blank");
    workspace.readers = [...workspace.readers.filter((id) => !named.includes(id)), ...(may ? named : [])];
    return DONE;
  }
}

/** Returns a variable's JSON:API resource. The value of a sensitive variable is null. */
function variableDocument({ key, value, sensitive, category = "env" }: Variable, at: number): object {
  return { id: `var-${at}`, type: "vars", attributes: { key, value: sensitive ? null : value, sensitive, category } };
}
