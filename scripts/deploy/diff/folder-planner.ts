/**
 * Reads existing plans for `gvfx diff --from`: `<stack>.json` files in a folder, as printed by `terraform show -json
 * <plan>`.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { parseJson } from "../../command/json";
import { readText } from "../../../contracts/text-file";
import { sh } from "../../../contracts/shell";
import type { StackPlanner } from "./planner";

/**
 * Returns a planner that reads each stack's plan from `folder`.
 * @throws Error if the folder is missing, or has files but no plan, which would otherwise be reported as "no change"
 */
export function createSavedPlanReader(folder: string, stacks: readonly string[]): StackPlanner {
  const files = listPlanFolder(folder);
  const names = stacks.map((stack) => `${stack}.json`);
  const write = (stack: string): string => sh`terraform show -json PLAN > ${join(folder, `${stack}.json`)}`;
  if (files.length > 0 && !files.some((file) => /\.tfplan$/.test(file) || names.includes(file)))
    throw new Error(`${folder} holds no plan: none of ${names.join(", ")}.\nFix: ${write("STACK")}`);
  return async (stack) => {
    const file = join(folder, `${stack}.json`);
    if (!files.includes(`${stack}.json`)) {
      if (files.includes(`${stack}.tfplan`))
        throw new Error(
          `${join(folder, `${stack}.tfplan`)} is a binary plan, and ${file} does not exist.\nFix: ${write(stack)}`,
        );
      return undefined;
    }
    const plan = parseJson(readText(file));
    // The parser's error is not reported, because it may quote a secret.
    if (plan === undefined) throw new Error(`${file} is not JSON.\nFix: ${write(stack)}`);
    return plan;
  };
}

function listPlanFolder(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
    throw new Error(
      `${folder} ${code === "ENOENT" ? "does not exist" : "is not a folder"}, so no plan was read.\n` +
        `Fix: name a folder that contains each stack's plan as STACK.json, as \`terraform show -json PLAN\` prints it`,
      { cause: error },
    );
  }
}
