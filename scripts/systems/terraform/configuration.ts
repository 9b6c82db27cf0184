/** Ties a plan to the configuration that this command synthesized: any other command may rewrite the stack's folder. */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { STACK_FILES } from "../../../constructs/state/stack-guard";
import { ProblemError } from "../../../contracts/problem";
import { parseJson } from "../../command/json";
import type { TerraformJson } from "./manifest";

/**
 * Calls `plan`, and returns its result only if the folder held `expected` throughout.
 * @param expected undefined accepts any configuration
 * @throws ProblemError "stack-resynthesized"
 */
export async function planConfiguration<T>(
  folder: string,
  expected: TerraformJson | undefined,
  plan: () => Promise<T>,
): Promise<T> {
  if (expected === undefined) return plan();
  const file = join(folder, STACK_FILES.stack);
  // Synth replaces a file only if it differs, so the same inode and time also rule out a change that was reverted.
  const identify = (): string | undefined => {
    const stat = statSync(file, { bigint: true, throwIfNoEntry: false });
    return stat && `${stat.ino} ${stat.mtimeNs}`;
  };
  const changed = (): ProblemError =>
    new ProblemError(
      "stack-resynthesized",
      { file },
      `Another command, such as npm start or cdktf synth, changed ${file} after this one synthesized it.\n` +
        "The plan could include an edit that was only previewed, so it was not applied.\n" +
        "Fix: let that command finish, revert any edit that is not to be deployed, and repeat this command",
    );
  const before = identify();
  if (!before || JSON.stringify(parseJson(readFileSync(file, "utf8"))) !== JSON.stringify(expected)) throw changed();
  return plan().finally(() => {
    if (identify() !== before) throw changed();
  });
}
