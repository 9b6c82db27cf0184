/** Parses and runs the function calls of POST /api/query, /api/mutation and /api/action. */
import type { Files, PublicFunction } from "../functions/definition";
import { publicFunction } from "../functions/registry";
import { validateArguments } from "../functions/validate";
import type { DocumentStore } from "../store/store";
import { decodeWire, encodeClean, encodeWire, isFields, type Fields, type Value } from "../values/value";

/** A retryable failure of the backend, as opposed to an error thrown by a function. */
export class Unavailable extends Error {
  override readonly name = "Unavailable";
}

export class Caller {
  /** @param isCallable returns whether a function's module is deployed, or always true if no deploy is required */
  constructor(
    private readonly store: DocumentStore,
    private readonly files: Files,
    private readonly isThere: (path: string) => boolean = () => true,
  ) {}

  /** Runs a public function by name. @throws any error that the function throws */
  async call(path: string, args: Fields, kind?: PublicFunction["kind"]): Promise<Value> {
    if (!this.isThere(path))
      throw new Error(
        `Could not find public function for '${path}'. Did you forget to run \`npx convex dev\` or \`npx convex deploy\`?`,
      );
    const found = publicFunction(path, kind);
    validateArguments(args, found.args);
    if (found.kind === "query") return this.store.query((db) => found.run(db, args, this.files));
    if (found.kind === "mutation")
      return this.store.mutate(found.tables(args), (db) => found.run(db, args, this.files));
    return found.run(this.files, args);
  }
}

export interface Call {
  readonly path: string;
  readonly args: Fields;
  encode(value: Value): unknown;
}

export class BadCall extends Error {
  override readonly name = "BadCall";
}

/**
 * Parses a request body `{path, args, format}`. `args` is an object or, as ConvexHttpClient sends it, an array of one
 * object.
 */
export function callFrom(body: unknown): Call {
  if (typeof body !== "object" || body === null)
    throw new BadCall("the body must be an object with path, args and format");
  const { path, args = {}, format = "json" } = body as { path?: unknown; args?: unknown; format?: unknown };
  if (typeof path !== "string")
    throw new BadCall(
      'the body has no path: say which function, for example {"path":"e2e:ping","args":{},"format":"json"}',
    );
  if (format !== "json" && format !== "convex_encoded_json")
    throw new BadCall(`format ${JSON.stringify(format)} is not known: it must be json or convex_encoded_json`);
  const decoded = decodeWire(Array.isArray(args) ? (args[0] ?? {}) : args);
  if (!isFields(decoded)) throw new BadCall("args must be an object");
  return { path, args: decoded, encode: format === "json" ? encodeClean : encodeWire };
}
