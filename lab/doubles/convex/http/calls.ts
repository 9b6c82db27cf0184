/** Parses and runs the function calls of POST /api/query, /api/mutation and /api/action. */
import type { FileStorage, PublicFunction } from "../functions/definition";
import { findPublicFunction, MissingFunctionError } from "../functions/registry";
import { validateArguments } from "../functions/validate";
import type { DocumentStore } from "../store/store";
import {
  decodeWireValue,
  encodeUntaggedJson,
  encodeWireValue,
  isConvexObject,
  type ConvexObject,
  type ConvexValue,
} from "../values/value";

export class FunctionRunner {
  /** @param isCallable returns whether a function's module is deployed, or always true if no deploy is required */
  constructor(
    private readonly store: DocumentStore,
    private readonly files: FileStorage,
    private readonly isCallable: (path: string) => boolean = () => true,
  ) {}

  /** Runs a public function by name. @throws any error that the function throws */
  async call(path: string, args: ConvexObject, kind?: PublicFunction["kind"]): Promise<ConvexValue> {
    if (!this.isCallable(path)) throw new MissingFunctionError(path);
    const found = findPublicFunction(path, kind);
    validateArguments(args, found.args);
    if (found.kind === "query") return this.store.query((db) => found.run(db, args, this.files));
    if (found.kind === "mutation")
      return this.store.mutate(found.tables(args), (db) => found.run(db, args, this.files));
    return found.run(this.files, args);
  }
}

interface FunctionCall {
  readonly path: string;
  readonly args: ConvexObject;
  encode(value: ConvexValue): unknown;
}

export class InvalidCallError extends Error {
  override readonly name = "BadCall";
}

/**
 * Parses a request body `{path, args, format}`. `args` is an object or, as ConvexHttpClient sends it, an array of one
 * object.
 */
export function parseFunctionCall(body: unknown): FunctionCall {
  if (typeof body !== "object" || body === null)
    throw new InvalidCallError("the body must be an object with path, args and format");
  const { path, args = {}, format = "json" } = body as { path?: unknown; args?: unknown; format?: unknown };
  if (typeof path !== "string")
    throw new InvalidCallError(
      'the body has no path: say which function, for example {"path":"e2e:ping","args":{},"format":"json"}',
    );
  if (format !== "json" && format !== "convex_encoded_json")
    throw new InvalidCallError(`format ${JSON.stringify(format)} is not known: it must be json or convex_encoded_json`);
  const decoded = decodeWireValue(Array.isArray(args) ? (args[0] ?? {}) : args);
  if (!isConvexObject(decoded)) throw new InvalidCallError("args must be an object");
  return { path, args: decoded, encode: format === "json" ? encodeUntaggedJson : encodeWireValue };
}
