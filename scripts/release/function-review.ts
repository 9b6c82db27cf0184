/** Validates Convex functions and predicts their index changes, without changing Convex. */
import { ProblemError } from "../../contracts/problem";
import { errorMessage } from "../command/format";
import type { ConvexCli } from "../systems/convex/cli";
import type { ConvexInstance } from "../systems/convex/instance";

/** The size from which Convex's own CLI asks before it deletes an index. */
const LARGE_TABLE_DOCUMENTS = 100_000;

/**
 * Bundles the functions, and has Convex evaluate them. `convex deploy --dry-run` would submit their schema.
 * @returns a warning for each index of a large table that would be deleted or built
 * @throws ProblemError if the functions cannot be deployed
 */
export async function reviewFunctions(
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
          "Fix: correct them. They may import from their own folder, from packages/, and packages that are installed in the checkout",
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
        : `Convex deletes ${name}. A rollback would have to wait until it is rebuilt`,
    );
  }
  return warnings;
}
