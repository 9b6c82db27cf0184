/** README.md: written by hand, but for what `npm start` and `gvfx status` print. */
import { readFileSync } from "node:fs";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import type { Environment } from "../../../environments/schema";
import { platformModel } from "../../deploy/preview/model";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import { previewText } from "../../deploy/preview/text";
import { withTables } from "./worker";

export const README = "README.md";
/** What each command printed in its tests. */
const STATUS_TRANSCRIPT = "__tests__/command/transcripts/status.txt";

export function readmePage(example: Environment, stacks: Readonly<Record<string, SynthesizedStack>>): string {
  const [digest] = previewText(platformModel(example, UNPINNED_IMAGES, stacks)).split("\n\n");
  const [first] = readFileSync(STATUS_TRANSCRIPT, "utf8").split("\nexit ");
  return withTables(
    readFileSync(README, "utf8"),
    { start: block(`$ npm start\n${digest}\n  …`), status: block(first) },
    README,
  );
}

const block = (text: string): string => `\`\`\`text\n${text.trim()}\n\`\`\``;
