/** Reviews and deploys a release's Convex functions. */
import { ProblemError } from "../../contracts/problem";
import { errorMessage } from "../command/format";
import { type ConvexCli, createConvexCli, CliFailure } from "../systems/convex/cli";
import { ConvexInstance } from "../systems/convex/instance";
import type { CommandContext } from "../systems/command-context";
import type { ConvexAdminAccess } from "../systems/convex/access";
import type { AppSourceCodeReader } from "./app-source";
import type { ReleaseOperations } from "./operations";

/** Table size from which Convex's own CLI prompts before it deletes an index. */
const LARGE_TABLE_DOCUMENTS = 100_000;

export function createConvexFunctionOperations(
  convex: ConvexAdminAccess,
  source: AppSourceCodeReader,
  { variables, write, signal }: CommandContext,
): Pick<ReleaseOperations, "fetchFunctions" | "listSchemaChanges" | "reviewFunctions" | "deployFunctions"> {
  return {
    fetchFunctions: (functions) => source.fetchFunctions(functions),
    listSchemaChanges: (from, to) => source.listSchemaChanges(from, to),
    reviewFunctions: (functions) =>
      validateConvexFunctions(
        createConvexCli(convex, { variables, signal }),
        new ConvexInstance(convex, { signal }),
        source.functionsFolder(functions),
      ),
    async deployFunctions(functions, onLine) {
      const cli = createConvexCli(convex, { variables, onLine, signal });
      await cli.deploy(source.functionsFolder(functions), { changeLargeIndexes: true });
      write(`  Convex runs the functions of ${functions}`);
    },
  };
}

/**
 * Validates Convex functions without deploying them. Avoids `convex deploy --dry-run`, which submits their schema.
 * @returns a warning for each index of a large table that would be deleted or built
 * @throws ProblemError if the functions cannot be deployed
 */
export async function validateConvexFunctions(
  cli: Pick<ConvexCli, "bundle">,
  convex: Pick<ConvexInstance, "evaluatePush" | "count">,
  folder: string,
): Promise<string[]> {
  const { added, removed } = await cli
    .bundle(folder)
    .then((push) => convex.evaluatePush(push))
    .catch((error: unknown) => {
      throw new ProblemError(
        "functions-not-deployable",
        { folder },
        `the Convex functions cannot be deployed: ${errorMessage(error)}\nNothing was changed.\n` +
          (error instanceof CliFailure
            ? "Fix: correct the functions. They may import only from their own folder, packages/ and the checkout's installed packages"
            : "Fix: correct the problem that is reported above, and run the command again"),
      );
    });
  const warnings: string[] = [];
  for (const index of new Set([...removed, ...added])) {
    const documents = await convex.count(index.split(".")[0]);
    if (documents < LARGE_TABLE_DOCUMENTS) continue;
    const name = `the index ${index} (${documents.toLocaleString("en")} documents)`;
    warnings.push(
      added.includes(index)
        ? `Convex ${removed.includes(index) ? "deletes and rebuilds" : "builds"} ${name}. The deploy waits for that, unless the index is staged`
        : `Convex deletes ${name}. A later release or rollback that needs it must wait until it is rebuilt`,
    );
  }
  return warnings;
}
