/** Records the module hashes and the schema that `convex deploy` pushes. Module code is neither stored nor run. */
import { createHash, randomUUID } from "node:crypto";
import type { DocumentStore } from "../store/store";
import { parseSchemaSource, diffIndexes, type DeclaredSchema, type IndexChange } from "./schema-parser";

interface DeployedModule {
  /** Module path, such as `data.js`. */
  readonly path: string;
  readonly environment: string;
  /** Hex SHA-256 of the source and source map. The CLI uses it to detect changed modules. */
  readonly sha256: string;
}

interface ConvexCodeDeployment {
  readonly modules: readonly DeployedModule[];
  /** The bundled schema module, or null if none was pushed. */
  readonly schema: { readonly sha256: string; readonly source: string } | null;
  readonly declared: DeclaredSchema;
  /** Version of the CLI that pushed the deployment. */
  readonly udfServerVersion: string;
  /** Folder that contains the functions, such as `convex/`. */
  readonly functions: string;
  /** Time at which the push finished, in ISO 8601. */
  readonly deployedAt: string;
  readonly message: string | null;
}

/** A module as the CLI sends it in a push request. */
export interface PushedModule {
  readonly path: string;
  readonly source: string;
  readonly sourceMap?: string;
  readonly environment: string;
}

export interface PushRequest {
  readonly functions: string;
  readonly dryRun: boolean;
  readonly appDefinition: {
    readonly schema: PushedModule | null;
    readonly changedModules: readonly PushedModule[];
    readonly unchangedModuleHashes: readonly DeployedModule[];
    readonly udfServerVersion: string;
  };
  readonly componentDefinitions: readonly unknown[];
}

export interface EvaluatedCodePush {
  readonly id: string;
  readonly next: ConvexCodeDeployment;
  readonly indexes: IndexChange;
}

/** Error for an invalid push request. The CLI prints its message. */
export class InvalidPushError extends Error {
  override readonly name = "BadPush";
}

const DEPLOYMENT_METADATA_KEY = "deployment";
const NO_SCHEMA: DeclaredSchema = { tables: [], indexes: [], schemaValidation: false };

function hashModule({ source, sourceMap }: PushedModule): string {
  return createHash("sha256")
    .update(source)
    .update(sourceMap ?? "")
    .digest("hex");
}

export class DeploymentStore {
  private current: ConvexCodeDeployment | undefined;
  /** Convex creates an index when a push starts, and removes indexes only when one finishes. */
  private unfinishedIndexes: IndexChange["added"] = [];
  private readonly pending = new Map<string, EvaluatedCodePush>();

  constructor(private readonly store: Pick<DocumentStore, "fact" | "setFact" | "make">) {}

  async load(): Promise<void> {
    const text = await this.store.fact(DEPLOYMENT_METADATA_KEY);
    this.current = text === undefined ? undefined : (JSON.parse(text) as ConvexCodeDeployment);
  }

  get latest(): ConvexCodeDeployment | undefined {
    return this.current;
  }

  /** Table names of the deployed schema. */
  get tables(): readonly string[] {
    return this.current?.declared.tables ?? [];
  }

  /** Returns whether a function's module is deployed. @param path function path, such as `data:query` */
  isDeployed(path: string): boolean {
    const module = `${path.replace(/(\.js)?:.*$/, "")}.js`;
    return this.current?.modules.some((deployed) => deployed.path === module) ?? false;
  }

  /**
   * Computes the deployment and index changes that a push would produce, without applying them.
   * @throws InvalidPushError
   */
  evaluate(request: PushRequest): EvaluatedCodePush {
    const { appDefinition: app, componentDefinitions, functions } = request;
    if (componentDefinitions.length > 0)
      throw new InvalidPushError(
        `the pushed code has ${componentDefinitions.length} Convex components, but the Convex test double does not support components`,
      );
    const known = new Map(this.current?.modules.map((module) => [module.path, module.sha256]));
    const lost = app.unchangedModuleHashes.find(({ path, sha256 }) => known.get(path) !== sha256);
    if (lost)
      throw new InvalidPushError(
        `the code push lists ${lost.path} as unchanged, but no deployed module has that path and hash: deploy again`,
      );
    const changed = app.changedModules.map((module) => ({
      path: module.path,
      environment: module.environment,
      sha256: hashModule(module),
    }));
    const modules = [
      ...changed,
      ...app.unchangedModuleHashes.map(({ path, environment, sha256 }) => ({ path, environment, sha256 })),
    ].sort((a, b) => (a.path < b.path ? -1 : 1));
    const declared = app.schema ? parseSchemaSource(app.schema.source) : NO_SCHEMA;
    for (const { name, fields } of declared.indexes) {
      const twin = declared.indexes.find(
        (other) =>
          other.name !== name &&
          other.name.split(".")[0] === name.split(".")[0] &&
          other.fields.join() === fields.join(),
      );
      if (twin) throw new InvalidPushError(`the indexes ${name} and ${twin.name} have the same fields`);
    }
    const schema = app.schema && { sha256: hashModule(app.schema), source: app.schema.source };
    const next: ConvexCodeDeployment = {
      modules,
      schema,
      declared,
      udfServerVersion: app.udfServerVersion,
      functions,
      deployedAt: "",
      message: null,
    };
    const existing = [...(this.current?.declared.indexes ?? []), ...this.unfinishedIndexes];
    return { id: randomUUID(), next, indexes: diffIndexes(existing, declared.indexes) };
  }

  /** Registers a pending push, which takes effect at `finish`. @throws InvalidPushError */
  start(request: PushRequest): EvaluatedCodePush {
    const push = this.evaluate(request);
    this.pending.set(push.id, push);
    this.unfinishedIndexes = [...this.unfinishedIndexes, ...push.indexes.added];
    return push;
  }

  /** Returns the source of a pending push's schema, if the stored documents must match it. */
  findValidatingSchema(id: string): string | undefined {
    const next = this.pending.get(id)?.next;
    return next?.declared.schemaValidation ? next.schema?.source : undefined;
  }

  /**
   * Activates a pending push.
   * @returns the push and the previous deployment
   * @throws InvalidPushError if this process did not start the push
   */
  async finish(
    id: string,
    message: string | null,
  ): Promise<{ push: EvaluatedCodePush; before: ConvexCodeDeployment | undefined }> {
    const push = this.pending.get(id);
    if (!push)
      throw new InvalidPushError(
        "the code push was not started on this backend, or the backend has restarted since: deploy again",
      );
    const before = this.current;
    const deployment: ConvexCodeDeployment = { ...push.next, deployedAt: new Date().toISOString(), message };
    await this.store.make(deployment.declared.tables);
    await this.store.setFact(DEPLOYMENT_METADATA_KEY, JSON.stringify(deployment));
    this.current = deployment;
    this.pending.delete(id);
    this.unfinishedIndexes = [];
    return { push, before };
  }
}
