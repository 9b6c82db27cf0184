/** README.md: written by hand, but for what `npm start` and `gvfx status` print. */
import { readFileSync } from "node:fs";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { production } from "../../../environments/load";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { isShippedExample } from "../../../environments/shipped";
import { platformModel } from "../../deploy/preview/model";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import { previewText } from "../../deploy/preview/text";
import { withTables } from "./worker";

export const README = "README.md";
/** What each command printed in its tests. */
const STATUS_TRANSCRIPT = "__tests__/command/transcripts/status.txt";

/** @param synthesizeStacks writes an environment's stacks, and reads them back */
export function readmePage(synthesizeStacks: (env: Environment) => Readonly<Record<string, SynthesizedStack>>): string {
  // An operator's own production.ts is no sample, so the page then keeps the one it has.
  const shipped = isShippedExample("production", production) && parseEnvironment("production", production);
  const digest =
    shipped && previewText(platformModel(shipped, UNPINNED_IMAGES, synthesizeStacks(shipped))).split("\n\n")[0];
  const [first] = readFileSync(STATUS_TRANSCRIPT, "utf8").split("\nexit ");
  return withTables(
    readFileSync(README, "utf8"),
    { ...(digest && { start: block(`$ npm start\n${digest}\n  …`) }), status: block(first) },
    README,
  );
}

const block = (text: string): string => `\`\`\`text\n${text.trim()}\n\`\`\``;
