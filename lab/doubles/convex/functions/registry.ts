/** Every public function of the double, by name. */
import { GENERIC_TABLE_FUNCTIONS } from "./data";
import type { FunctionsByPath, PublicFunction } from "./definition";
import { FEED_FUNCTIONS } from "./feeds";
import { HEALTH_AND_E2E_FUNCTIONS } from "./probe";
import { INGESTION_AND_SYNC_RUN_FUNCTIONS } from "./runs";
import { STORAGE_FUNCTIONS } from "./storage";

export const PUBLIC_FUNCTIONS: FunctionsByPath = {
  ...FEED_FUNCTIONS,
  ...INGESTION_AND_SYNC_RUN_FUNCTIONS,
  ...GENERIC_TABLE_FUNCTIONS,
  ...HEALTH_AND_E2E_FUNCTIONS,
  ...STORAGE_FUNCTIONS,
};

/** The function is not deployed, or the double does not implement it. */
export class MissingFunctionError extends Error {
  constructor(path: string) {
    super(`Could not find public function for '${path}'.`);
  }
}

/** Looks up a public function by "mod:fn" or "mod.js:fn". Throws if it is unknown or not of the given kind. */
export function findPublicFunction(path: string, kind?: PublicFunction["kind"]): PublicFunction {
  const name = path.replace(/\.js:/, ":");
  const found = Object.hasOwn(PUBLIC_FUNCTIONS, name) ? PUBLIC_FUNCTIONS[name] : undefined;
  if (!found) throw new MissingFunctionError(name);
  if (kind && found.kind !== kind)
    throw new Error(
      `Trying to execute ${name} as ${kind === "query" ? "Query" : kind === "mutation" ? "Mutation" : "Action"}, but it is defined as ${found.kind}.`,
    );
  return found;
}
