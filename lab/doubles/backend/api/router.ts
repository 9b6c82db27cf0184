/** HTTP router with the app's route syntax: `:name` matches one path segment. */
import type { BingxClient } from "../bingx";
import type { BackendSettings } from "../settings";
import type { BackendStore } from "../store";
import type { RequestTracker } from "./request-tracker";

/** Settings and clients shared by all route handlers of a process. */
export interface ApiContext {
  readonly settings: BackendSettings;
  readonly instance: string;
  readonly store: BackendStore;
  readonly bingx: BingxClient;
  readonly received: RequestTracker;
  readonly now: () => number;
  readonly uptimeMs: () => number;
  readonly fetcher: typeof fetch;
  readonly log: (message: string) => void;
}

export interface RouteRequest {
  readonly api: ApiContext;
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Returns the parsed JSON body, or undefined if it is empty. @throws HttpError if the body is not JSON */
  readonly body: () => Promise<unknown>;
  readonly headers: Headers;
}

export interface RouteReply {
  readonly status?: number;
  readonly body: unknown;
}

export type RouteHandler = (call: RouteRequest) => Promise<RouteReply> | RouteReply;
export type RouteTable = Readonly<Record<`${"GET" | "POST" | "PUT" | "PATCH" | "DELETE"} ${string}`, RouteHandler>>;

/** Thrown by a handler to respond with an error status and a JSON body. */
export class HttpError extends Error {
  constructor(
    readonly status: number,
    readonly body: object,
  ) {
    super(JSON.stringify(body));
  }
}

export const invalidRequestError = (details: string): HttpError =>
  new HttpError(400, { error: "Invalid request", details: [details] });

export class Router {
  private readonly routes: readonly {
    readonly method: string;
    readonly segments: readonly string[];
    readonly handler: RouteHandler;
  }[];

  constructor(...tables: readonly RouteTable[]) {
    this.routes = tables.flatMap((table) =>
      Object.entries(table).map(([key, handler]) => {
        const [method, path] = key.split(" ");
        return { method, segments: splitPath(path), handler };
      }),
    );
  }

  /** Returns the matching handler and the path parameters. The route with the fewest parameters wins. */
  find(
    method: string,
    path: string,
  ): { readonly handler: RouteHandler; readonly params: Readonly<Record<string, string>> } | undefined {
    const requestSegments = splitPath(path);
    const matchingRoutes = this.routes.filter(
      (route) =>
        route.method === method &&
        route.segments.length === requestSegments.length &&
        route.segments.every((segment, i) => segment.startsWith(":") || segment === requestSegments[i]),
    );
    const [route] = matchingRoutes.sort((a, b) => countPathParameters(a.segments) - countPathParameters(b.segments));
    if (!route) return undefined;
    return {
      handler: route.handler,
      params: Object.fromEntries(
        route.segments.flatMap((segment, i) =>
          segment.startsWith(":") ? [[segment.slice(1), decodeURIComponent(requestSegments[i])]] : [],
        ),
      ),
    };
  }
}

const splitPath = (path: string): string[] => path.split("/").filter(Boolean);
const countPathParameters = (segments: readonly string[]): number =>
  segments.filter((segment) => segment.startsWith(":")).length;

/** Returns the request's JSON body. @throws HttpError if the body is not an object */
export async function readObjectBody({ body }: RouteRequest): Promise<Readonly<Record<string, unknown>>> {
  const value = (await body()) ?? {};
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw invalidRequestError("the body must be an object");
  return value as Readonly<Record<string, unknown>>;
}

/** Returns a positive integer query parameter, capped at `max`, or `fallback` if it is missing or invalid. */
export function readPositiveIntParam(query: URLSearchParams, name: string, fallback: number, max: number): number {
  const value = Number.parseInt(query.get(name) ?? "", 10);
  return Number.isFinite(value) && value > 0 ? Math.min(value, max) : fallback;
}
