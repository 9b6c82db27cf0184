/** Checks that Convex has every behaviour that the platform relies on. Needs a dedicated, empty instance. */
import { join } from "node:path";
import { ProblemError } from "../../../contracts/problem";
import type { ProcessEnvVariables } from "../../command/io";
import { writeDataset } from "../dataset/write";
import { diffSnapshots } from "../snapshot/diff";
import { openSnapshot } from "../snapshot/open";
import type { SnapshotProblem, SnapshotValidationReport } from "../snapshot/types";
import { validateSnapshot } from "../snapshot/validate";
import { computeAdminKey, parseInstanceSecret } from "../../systems/convex/admin-key";
import { compareSnapshotWithInstance } from "./comparison";
import { ConvexFailure } from "../../systems/convex/api";
import { createConvexCli } from "../../systems/convex/cli";
import type { ConvexAdminAccess } from "../../systems/convex/access";
import { exportSnapshot } from "./export";
import { importSnapshotWithCli, importSnapshot, readImportTargetContents } from "../../systems/convex/import";
import { ConvexInstance } from "../../systems/convex/instance";

/**
 * Parameters of the generated test data set. It contains every Convex value type, and is large enough that its import
 * is uploaded in three parts of up to 5 MiB.
 */
const DATASET = { seed: 20_261_223, bytes: 12 * 2 ** 20, files: 12 };
const TEST_VARIABLE_NAME = "GVFX_CONFORMANCE";

export interface ConformanceOptions {
  /** Folder for the checks' working files. */
  readonly folder: string;
  /**
   * Path of a source checkout whose Convex functions are deployed to the instance under test, as when the app's data is
   * moved to Nomad.
   */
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
 * Runs the conformance checks in order, and yields each result.
 * @throws Error if the instance already has data, because the checks would replace all of it
 */
export async function* runConformanceChecks(
  access: ConvexAdminAccess,
  { folder, functions, secret, variables, signal }: ConformanceOptions,
): AsyncGenerator<ConformanceResult> {
  const instance = new ConvexInstance(access, { signal });
  const cli = createConvexCli(access, { variables, signal });
  const file = (name: string): string => join(folder, name);

  const { tables, hasFiles } = await readImportTargetContents(instance);
  if (tables.length > 0 || hasFiles)
    throw new ProblemError(
      "has-data",
      { tables, hasFiles },
      `Convex at ${access.address} has data (${tables.map(({ name }) => name).join(", ") || "stored files"}), ` +
        `all of which would be replaced; nothing was done\n` +
        `Fix: start a dedicated instance, with an empty volume`,
    );

  yield runCheck("another admin key is refused", async () => {
    const key = await access.adminKey();
    const other = { ...access, adminKey: async () => key.replace(/.$/, (last) => (last === "0" ? "1" : "0")) };
    const answer = await new ConvexInstance(other, { signal }).tables().catch((error: unknown) => error);
    return answer instanceof ConvexFailure && answer.reason === "key-refused" ? undefined : describeValue(answer);
  });
  if (secret !== undefined)
    yield runCheck("an admin key computed from the instance secret is accepted", async () => {
      const key = computeAdminKey(await access.instanceName(), parseInstanceSecret(secret));
      await new ConvexInstance({ ...access, adminKey: async () => key }, { signal }).tables();
      return undefined;
    });

  await writeDataset(file("set.zip"), DATASET);
  const set = await validateSnapshot(file("set.zip"));
  const documents = set.tables.reduce((sum, table) => sum + table.documents, 0);
  yield runCheck("a snapshot is imported in parts of 5 MiB, and every document written", async () => {
    const { written } = await importSnapshot(instance, set, { recordFolder: file("uploads"), signal });
    return written === documents ? undefined : `${written} of ${documents} documents`;
  });
  yield runCheck("counts, documents and stored files are those of the snapshot", () =>
    describeInstanceMismatch(set, instance),
  );
  yield runCheck("an export passes every check of a snapshot, and is the same to the byte", async () => {
    await exportSnapshot(instance, cli, file("there.zip"), { signal });
    const { problems } = await validateSnapshot(file("there.zip"));
    return summarizeProblems(problems) ?? (await describeSnapshotDiff(file("set.zip"), file("there.zip")));
  });
  yield runCheck("that export is imported by the convex CLI, and nothing is lost", async () => {
    await importSnapshotWithCli(instance, cli, file("there.zip"), {});
    return describeInstanceMismatch(set, instance);
  });
  yield runCheck("environment variables are kept, including multi-line values", async () => {
    const value = "one 'two'\n$three = \"four\"";
    await cli.setEnvironment({ [TEST_VARIABLE_NAME]: value });
    const kept = (await cli.environment())[TEST_VARIABLE_NAME];
    await cli.removeEnvironment(TEST_VARIABLE_NAME);
    const left = (await cli.environment())[TEST_VARIABLE_NAME];
    return kept === value && left === undefined
      ? undefined
      : `${describeValue(kept)}, and after its removal ${describeValue(left)}`;
  });
  yield runCheck("functions and a schema are deployed beside the data, which stays", async () => {
    await cli.deploy(functions);
    return describeInstanceMismatch(set, instance);
  });
}

/** Runs one conformance check. An exception counts as a deviation. */
async function runCheck(what: string, check: () => Promise<string | undefined>): Promise<ConformanceResult> {
  try {
    return { what, differs: await check() };
  } catch (error) {
    return { what, differs: (error as Error).message };
  }
}

async function describeInstanceMismatch(
  set: SnapshotValidationReport,
  instance: ConvexInstance,
): Promise<string | undefined> {
  const snapshot = await openSnapshot(set.path);
  try {
    return summarizeProblems((await compareSnapshotWithInstance(set, snapshot, instance)).problems);
  } finally {
    await snapshot.close();
  }
}

async function describeSnapshotDiff(one: string, other: string): Promise<string | undefined> {
  const differing = (await diffSnapshots(one, other)).filter(
    ({ added, removed, changed: edited }) => added + removed + edited > 0,
  );
  return differing.length === 0
    ? undefined
    : differing
        .map(
          ({ table, ...counts }) => `${table}: ${counts.added} more, ${counts.removed} less, ${counts.changed} changed`,
        )
        .join("; ");
}

const summarizeProblems = (problems: readonly SnapshotProblem[]): string | undefined =>
  problems.length === 0
    ? undefined
    : problems
        .slice(0, 5)
        .map(({ place, what }) => `${place}: ${what}`)
        .join("; ");

const describeValue = (value: unknown): string =>
  value instanceof Error ? value.message : (JSON.stringify(value) ?? "nothing");
