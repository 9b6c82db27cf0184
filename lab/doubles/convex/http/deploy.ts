/** Routes for `convex deploy` (the CLI's push protocol) and `convex env`. */
import { brotliDecompressSync } from "node:zlib";
import {
  InvalidPushError,
  type DeploymentStore,
  type EvaluatedCodePush,
  type PushRequest,
} from "../deploy/deployments";
import type { EnvironmentVariableChange, EnvironmentVariables } from "../deploy/environment";
import type { DeclaredIndex, IndexChange } from "../deploy/schema-parser";
import { badAdminKeyResponse, errorResponse, jsonResponse, type HttpRouteHandler } from "./server";

interface DeployRouteDependencies {
  readonly deployments: DeploymentStore;
  readonly environment: EnvironmentVariables;
  readonly findSchemaMismatch: (source: string) => Promise<string | undefined>;
  /** Public URLs of the instance. */
  readonly origins: { readonly cloud: string; readonly site: string };
}

const databaseIndexJson = ({ name, fields }: DeclaredIndex) => ({ name, type: "database", fields });

function indexDiff({ added, removed }: IndexChange) {
  return {
    added_indexes: added.map(databaseIndexJson),
    removed_indexes: removed.map(databaseIndexJson),
    enabled_indexes: [],
    disabled_indexes: [],
  };
}

function schemaChange({ id, indexes }: EvaluatedCodePush) {
  return { allocatedComponentIds: {}, schemaIds: { "": id }, indexDiffs: { "": indexDiff(indexes) } };
}

/**
 * Returns the module analysis of a push, from which the Convex CLI generates code. It lists no functions, because the
 * double does not analyze modules.
 */
function pushAnalysisJson({ next }: EvaluatedCodePush) {
  const definition = {
    path: "",
    definitionType: { type: "app" },
    childComponents: [],
    httpMounts: {},
    exports: { type: "branch", branch: [] },
    envVars: null,
  };
  return {
    "": {
      definition,
      schema: next.schema && toSchemaJson(next.declared.tables, next.declared.indexes, next.declared.schemaValidation),
      functions: {},
      udfConfig: {
        serverVersion: next.udfServerVersion,
        importPhaseRngSeed: { $bytes: "" },
        importPhaseUnixTimestamp: { $integer: "AAAAAAAAAAA=" },
      },
    },
  };
}

/**
 * Returns a schema in the backend's JSON format. Every document type is "any".
 */
export function toSchemaJson(tables: readonly string[], indexes: readonly DeclaredIndex[], schemaValidation: boolean) {
  const indexesOfTable = (table: string) =>
    indexes
      .filter(({ name }) => name.startsWith(`${table}.`))
      .map(({ name, fields }) => ({ indexDescriptor: name.slice(table.length + 1), fields }));
  return {
    tables: tables.map((tableName) => ({
      tableName,
      indexes: indexesOfTable(tableName),
      searchIndexes: [],
      vectorIndexes: [],
      documentType: { type: "any" },
    })),
    schemaValidation,
  };
}

async function readJsonBody<T>(request: Request): Promise<T> {
  const bytes = Buffer.from(await request.arrayBuffer());
  const text = request.headers.get("content-encoding") === "br" ? brotliDecompressSync(bytes) : bytes;
  return JSON.parse(text.toString()) as T;
}

type Handler = (request: Request) => Promise<Response>;

/**
 * Returns the handler for push and environment variable requests.
 * @param isAdmin verifies the admin key in a push's body
 * @param checkAuthorization returns an error response if a request lacks a valid Authorization header
 */
export function createDeployRoutes(
  { deployments, environment, findSchemaMismatch, origins }: DeployRouteDependencies,
  isAdmin: (key: string) => boolean,
  checkAuthorization: (request: Request) => Response | undefined,
): HttpRouteHandler {
  const readAuthorizedBody = async <T extends object>(request: Request): Promise<T | Response> => {
    const content = await readJsonBody<T & { adminKey?: string }>(request);
    return isAdmin(content.adminKey ?? "") ? content : badAdminKeyResponse();
  };

  const pushHandlers: Readonly<Record<string, Handler>> = {
    "/api/get_config_hashes": async (request) => {
      const content = await readAuthorizedBody(request);
      if (content instanceof Response) return content;
      const { latest } = deployments;
      const moduleHashes = (latest?.modules ?? []).map(({ path, environment: where, sha256 }) => ({
        path,
        environment: where,
        hash: sha256,
      }));
      return jsonResponse({
        config: { functions: latest?.functions ?? "convex/" },
        moduleHashes,
        udfServerVersion: latest?.udfServerVersion ?? null,
        nodeVersion: null,
      });
    },
    "/api/deploy2/evaluate_push": async (request) => {
      const content = await readAuthorizedBody<PushRequest>(request);
      return content instanceof Response
        ? content
        : jsonResponse({ schemaChange: schemaChange(deployments.evaluate(content)) });
    },
    "/api/deploy2/start_push": async (request) => {
      const content = await readAuthorizedBody<PushRequest>(request);
      if (content instanceof Response) return content;
      const push = content.dryRun ? deployments.evaluate(content) : deployments.start(content);
      const environmentVariables = Object.fromEntries(
        (await environment.list()).map(({ name, value }) => [name, value]),
      );
      const app = {
        definitionPath: "",
        componentPath: "",
        args: {},
        childComponents: {},
        httpRoutes: { httpModuleRoutes: null, mounts: [] },
        exports: {},
      };
      return jsonResponse({
        environmentVariables,
        externalDepsId: null,
        componentDefinitionPackages: {},
        appAuth: [],
        analysis: pushAnalysisJson(push),
        app,
        schemaChange: schemaChange(push),
      });
    },
    "/api/deploy2/wait_for_schema": async (request) => {
      const content = await readAuthorizedBody<{ schemaChange: { schemaIds: { "": string } } }>(request);
      if (content instanceof Response) return content;
      const schema = deployments.findValidatingSchema(content.schemaChange.schemaIds[""]);
      const error = schema && (await findSchemaMismatch(schema));
      return jsonResponse(error ? { type: "failed", error, componentPath: "", tableName: null } : { type: "complete" });
    },
    "/api/deploy2/finish_push": async (request) => {
      const content = await readAuthorizedBody<{
        startPush: { schemaChange: { schemaIds: { "": string } } };
        dryRun: boolean;
        message: string | null;
      }>(request);
      if (content instanceof Response) return content;
      const nothing = { authDiff: { added: [], removed: [] }, definitionDiffs: {}, componentDiffs: {} };
      if (content.dryRun) return jsonResponse(nothing);
      const { push, before } = await deployments.finish(content.startPush.schemaChange.schemaIds[""], content.message);
      const [had, has] = [before?.modules ?? [], push.next.modules].map((modules) => modules.map(({ path }) => path));
      const root = {
        diffType: { type: before ? "modify" : "create" },
        moduleDiff: {
          added: has.filter((path) => !had.includes(path)),
          removed: had.filter((path) => !has.includes(path)),
        },
        udfConfigDiff: null,
        cronDiff: { added: [], updated: [], deleted: [] },
        indexDiff: indexDiff(push.indexes),
        schemaDiff:
          before?.schema?.sha256 === push.next.schema?.sha256
            ? null
            : { previous_schema: before?.schema?.source ?? null, next_schema: push.next.schema?.source ?? null },
      };
      return jsonResponse({ ...nothing, componentDiffs: { "": root } });
    },
    "/api/deploy2/report_push_completed": async (request) => {
      const content = await readAuthorizedBody(request);
      return content instanceof Response ? content : jsonResponse(null);
    },
  };

  const update: Handler = async (request) => {
    const { changes } = await readJsonBody<{ changes: { name: string; value?: string | null }[] }>(request);
    try {
      await environment.update(changes.map(({ name, value = null }): EnvironmentVariableChange => ({ name, value })));
      return new Response(null, { status: 200 });
    } catch (error) {
      if (!(error instanceof Error) || "code" in error) throw error;
      return errorResponse(400, "InvalidEnvironmentVariable", error.message);
    }
  };
  const list: Handler = async () =>
    jsonResponse({
      environmentVariables: Object.fromEntries((await environment.list()).map(({ name, value }) => [name, value])),
    });
  const adminHandlers: Readonly<Record<string, Handler>> = {
    "POST /api/update_environment_variables": update,
    "POST /api/v1/update_environment_variables": update,
    "GET /api/v1/list_environment_variables": list,
    "GET /api/v1/get_canonical_urls": async () =>
      jsonResponse({ convexCloudUrl: origins.cloud, convexSiteUrl: origins.site }),
  };

  return async (request, url) => {
    const admin = adminHandlers[`${request.method} ${url.pathname}`];
    if (admin) return checkAuthorization(request) ?? admin(request);
    if (request.method !== "POST" || !Object.hasOwn(pushHandlers, url.pathname)) return undefined;
    try {
      return await pushHandlers[url.pathname](request);
    } catch (error) {
      if (!(error instanceof InvalidPushError)) throw error;
      return errorResponse(400, "InvalidPush", `Hit an error while pushing:\n${error.message}`);
    }
  };
}
