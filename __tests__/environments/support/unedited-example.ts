/** Tests that depend on the example's exact values do not apply once an operator has edited production.ts. */
import { createHash } from "node:crypto";
import { production } from "../../../environments/load";

const EXAMPLE_DIGEST = "9984b699008b1dd989d7f70b4a9c8c894a586547da9e2d7b731e27aa38b935bf";

export const isUneditedExample = (): boolean =>
  createHash("sha256").update(JSON.stringify(production)).digest("hex") === EXAMPLE_DIGEST;
