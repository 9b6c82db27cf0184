/** Tests that depend on the example's exact values do not apply once an operator has edited production.ts. */
import { createHash } from "node:crypto";
import { production } from "../../../environments/load";

const EXAMPLE_DIGEST = "dc8cb5164fbee825b6b311f2cd69ca34422248029d569146a0a41a8a1582dff6";

export const isUneditedExample = (): boolean =>
  createHash("sha256").update(JSON.stringify(production)).digest("hex") === EXAMPLE_DIGEST;
