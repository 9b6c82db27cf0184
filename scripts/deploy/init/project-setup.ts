/** Tells the owner of an existing cdktf project how to add the platform to it. */
import { existsSync, readFileSync } from "node:fs";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../../environments/source-root";
import { describeTypeScriptConflict } from "../../systems/terraform/typescript-version";

const FAST_APP = "node node_modules/tv-goldviewfx-platform/scripts/synth.cjs";
const MAIN = `import { declareStacks, runApp } from "tv-goldviewfx-platform";

runApp((app, environment) => {
  declareStacks(app, environment);
  // Your own stacks and resources go here.
});`;

/** Returns the changes that the working directory's project still needs, as lines. Changes no file. */
export function describeProjectSetup(): string[] {
  if (RUNS_IN_SOURCE_CHECKOUT || !existsSync("cdktf.json")) return [];
  const lacksPlatform =
    existsSync("main.ts") && !/\b(declareStacks|tv-goldviewfx-platform)\b/.test(readFileSync("main.ts", "utf8"));
  const main = [
    "main.ts does not declare the platform's stacks. Replace its content with this, and keep any stacks of your own:",
    ...MAIN.split("\n").map((line) => line && `  ${line}`),
  ];
  const usesTsNode = readFileSync("cdktf.json", "utf8").includes("ts-node");
  const faster = `For a faster synth, without type checks, set "app" in cdktf.json to "${FAST_APP}".`;
  return [...(lacksPlatform ? main : []), ...describeTypeScriptConflict(), ...(usesTsNode ? [faster] : [])];
}
