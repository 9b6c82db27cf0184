/** Plans that something else made: `<stack>.json` in a folder, as `terraform show -json <plan>` prints it. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { STACK_IDS } from "../../../contracts/stacks";
import { parseJson } from "../../command/json";
import { decoded } from "../../../contracts/text-file";
import type { Planner } from "./planned";

/** @throws Error when there is no such folder, or nothing of a plan in it: that would look like no change */
export function givenPlans(folder: string): Planner {
  const files = filesIn(folder);
  const names = STACK_IDS.map((stack) => `${stack}.json`);
  const write = (stack: string): string => `terraform show -json <plan> > ${join(folder, `${stack}.json`)}`;
  if (files.length > 0 && !files.some((file) => /\.tfplan$/.test(file) || names.includes(file)))
    throw new Error(`${folder} holds no plan: none of ${names.join(", ")}.\nFix: ${write("<stack>")}`);
  return async (stack) => {
    const file = join(folder, `${stack}.json`);
    if (!files.includes(`${stack}.json`)) {
      if (files.includes(`${stack}.tfplan`))
        throw new Error(
          `${join(folder, `${stack}.tfplan`)} is a binary plan, and ${file} does not exist.\nFix: ${write(stack)}`,
        );
      return undefined;
    }
    const plan = parseJson(decoded(readFileSync(file)));
    // What is wrong with it is not repeated: it may be a secret.
    if (plan === undefined) throw new Error(`${file} is not JSON.\nFix: ${write(stack)}`);
    return plan;
  };
}

function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
    throw new Error(
      `${folder} ${code === "ENOENT" ? "does not exist" : "is not a folder"}, so no plan was read.\n` +
        `Fix: name the folder of <stack>.json, as \`terraform show -json <plan>\` prints it`,
      { cause: error },
    );
  }
}
