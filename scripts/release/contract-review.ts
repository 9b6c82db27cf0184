/**
 * Finds environment variables and HTTP write routes in the app's source that contracts/ does not list. It matches the
 * source text with patterns, so it misses names that are computed at run time.
 */
import { buildEnvContract, type EnvDeclarations } from "../../contracts/env";
import { FRONTEND_PROXY_PREFIX, WRITE_ROUTES_BY_SERVICE } from "../../contracts/http";
import type { GatewayService } from "../../contracts/services";

/** The app's source files by path. */
export type SourceFiles = ReadonlyMap<string, string>;

export const APP_SOURCE_FOLDERS_TO_SCAN = ["backend/src", "backend/rl-service/src", "frontend/src"];

const VARIABLE_READ =
  /\b(?:process|Bun)\.env(?:\.|\[["'])([A-Z]\w+)|\b(?:getenv\(|env(?:iron)?(?:\.get\(|\[|,))\s*["']([A-Z]\w+)/g;
const SCHEMA_FIELD = /^\s+([A-Z][A-Z0-9_]+):/gm;
/** Matches a write route such as `router.post("/path"`. A chained call has no router name, so its prefix is unknown. */
const WRITE_HANDLER = /(?:\b(\w+)|\))\s*\.(post|put|patch|delete|all)\(\s*["'`](\/[^"'`]*)/g;
const ROUTER_MOUNT = /\b(\w+)\.route\(\s*["'`]([^"'`]*)["'`],\s*(\w+)/g;
const NEXT_HANDLER = /export (?:async function|function|const) (POST|PUT|PATCH|DELETE)\b/g;

/**
 * Finds the environment variables and HTTP write routes in `files` that are not declared.
 * @param running the source of the deployed release. Variables that it also reads are not reported, because it already
 * works with them unset
 * @returns warnings
 */
export function findUndeclaredVariablesAndRoutes(
  files: SourceFiles,
  running: SourceFiles,
  declared: EnvDeclarations = {},
): string[] {
  const known = new Set([...buildEnvContract(declared).map(({ key }) => key), ...listVariables(running)]);
  const variables = [...new Set(listVariables(files))].filter((key) => !known.has(key));
  const describeRoutes = (service: GatewayService, routes: readonly string[], effect: string): string | false => {
    const listed = WRITE_ROUTES_BY_SERVICE[service].map(({ method, path }) => omitParameterNames(`${method} ${path}`));
    const unknown = routes.filter((route) => !listed.includes(omitParameterNames(route)));
    return (
      unknown.length > 0 && `contracts/http-writes.ts lacks routes of ${service}, so ${effect}: ${unknown.join(", ")}`
    );
  };
  return [
    variables.length > 0 &&
      `no job sets these new variables until app.settings or app.secrets declares them: ${variables.join(", ")}`,
    describeRoutes("api", listRoutes(files, "backend/src/api/"), "a halt cannot tell whether they place orders"),
    describeRoutes("frontend", listFrontendRoutes(files), "a halt refuses them"),
    describeRoutes("rl-service", listRoutes(files, "backend/rl-service/src/"), "they get the ordinary timeout"),
  ].filter((warning) => warning !== false);
}

const omitParameterNames = (route: string): string => route.replace(/:\w+|\{\w+\}|\[\w+\]/g, ":");

function listVariables(files: SourceFiles): string[] {
  return [...files].flatMap(([path, text]) =>
    [...text.matchAll(VARIABLE_READ), ...(path.endsWith("/config/env.ts") ? text.matchAll(SCHEMA_FIELD) : [])].map(
      (match) => match[1] ?? match[2],
    ),
  );
}

/** Lists the write routes of Hono or FastAPI, as "METHOD /path". */
function listRoutes(files: SourceFiles, folder: string): string[] {
  const text = [...files].flatMap(([path, source]) => (path.startsWith(folder) ? [source] : [])).join("\n");
  const listPrefixes = (router: string | undefined, mounts: readonly RegExpExecArray[]): string[] => {
    const own = mounts.filter((mount) => mount[3] === router);
    const others = mounts.filter((mount) => !own.includes(mount));
    return own.length === 0
      ? [""]
      : own.flatMap(([, parent, path]) => listPrefixes(parent, others).map((prefix) => prefix + path));
  };
  const mounts = [...text.matchAll(ROUTER_MOUNT)];
  return [...text.matchAll(WRITE_HANDLER)].flatMap(([, router, method, path]) =>
    listPrefixes(router, mounts).map(
      (prefix) => `${method.toUpperCase()} /${(prefix + path).split("/").filter(Boolean).join("/")}`,
    ),
  );
}

function listFrontendRoutes(files: SourceFiles): string[] {
  return [...files].flatMap(([file, text]) => {
    if (!file.startsWith("frontend/")) return [];
    if (/^\s*["']use server["']/m.test(text)) return [`the server actions in ${file}`];
    const path = /^frontend\/src\/app(.*)\/route\.[jt]s$/.exec(file)?.[1];
    if (path === undefined || path.startsWith(`${FRONTEND_PROXY_PREFIX}/[...`)) return [];
    return [...text.matchAll(NEXT_HANDLER)].map(([, method]) => `${method} ${path}`);
  });
}
