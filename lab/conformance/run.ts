/**
 * Checks that Convex has every behaviour that the platform and its test double rely on. Requires an empty Convex
 * instance.
 */
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { errorMessage } from "../../scripts/command/format";
import type { ProcessEnvVariables } from "../../scripts/command/io";
import type { ConvexAdminAccess } from "../../scripts/systems/convex/access";
import { createConvexCli } from "../../scripts/systems/convex/cli";
import { readImportTargetContents } from "../../migration/systems/convex-import";
import { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { writeDataset } from "../dataset/write";
import { validateSnapshot } from "../../migration/snapshot/validate";
import type { ConformanceContext } from "./check";
import { DATASET_CHECKS } from "./dataset";
import { FUNCTION_CHECKS } from "./functions";
import { IMPORT_CHECKS } from "./imports";
import { createDerivedAdminKeyCheck, PROTOCOL_CHECKS } from "./protocol";
import { SCHEMA_CHECKS } from "./schemas";

/**
 * Parameters of the generated test data set. It contains every Convex value type, and is large enough that its import
 * is uploaded in several parts.
 */
const DATASET = { seed: 20_261_223, bytes: 13 * 2 ** 20, files: 12 };

interface ConformanceOptions {
  /** Folder for the checks' working files. */
  readonly folder: string;
  /** Path of lab/convex-app, whose functions are deployed to the instance and called. */
  readonly functions: string;
  /** INSTANCE_SECRET. If given, an admin key derived from it is checked too. */
  readonly secret?: string;
  readonly variables: ProcessEnvVariables;
  readonly signal?: AbortSignal;
}

export interface ConformanceResult {
  readonly what: string;
  /** How Convex deviated from the expected behaviour, or undefined if the check passed. */
  readonly differs: string | undefined;
}

/**
 * Runs the conformance checks, and yields each result. Their order matters: each starts from the state that the
 * previous one left.
 * @throws Error if the instance already has data, because the checks would replace all of it
 */
export async function* runConformanceChecks(
  access: ConvexAdminAccess,
  { folder, functions, secret, variables, signal }: ConformanceOptions,
): AsyncGenerator<ConformanceResult> {
  const instance = new ConvexTransferClient(access, { signal });
  const { tables, hasFiles } = await readImportTargetContents(instance);
  if (tables.length > 0 || hasFiles)
    throw new ProblemError(
      "has-data",
      { tables, hasFiles },
      `Convex at ${access.address} has data (${tables.map(({ name }) => name).join(", ") || "stored files"}), ` +
        `all of which would be replaced; nothing was done\n` +
        `Fix: start a dedicated instance, with an empty volume`,
    );

  const file = (name: string): string => join(folder, name);
  await writeDataset(file("set.zip"), DATASET);
  const context: ConformanceContext = {
    instance,
    cli: createConvexCli(access, { variables, signal }),
    dataset: await validateSnapshot(file("set.zip")),
    functions,
    signal,
    file,
  };
  for (const { what, run } of [
    ...(secret === undefined ? [] : [createDerivedAdminKeyCheck(secret)]),
    ...PROTOCOL_CHECKS,
    ...DATASET_CHECKS,
    ...IMPORT_CHECKS,
    ...FUNCTION_CHECKS,
    ...SCHEMA_CHECKS,
  ])
    yield { what, differs: await run(context).then(() => undefined, errorMessage) };
}
