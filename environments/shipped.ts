/** Tells the examples that ship as production.ts and staging.ts from an operator's edits of them. */
import { createHash } from "node:crypto";
import { staging } from "./example";
import type { EnvironmentFile } from "./schema";

/** Of the values in production.ts. Change it only together with the shipped example. */
const PRODUCTION_DIGEST = "b0946e1c32c2a6cded8ca1143bcd4daeb28a1093910bf52bf5eb147240342bab";

/** Comments and formatting do not count. */
export function digestOf(file: EnvironmentFile): string {
  return createHash("sha256").update(JSON.stringify(file)).digest("hex");
}

export function isShippedExample(name: string, file: EnvironmentFile): boolean {
  if (name === "production") return digestOf(file) === PRODUCTION_DIGEST;
  const files = { rotationFile: "environments/staging.rotation.json", authorityFile: "environments/staging.ca.pem" };
  return name === "staging" && digestOf(file) === digestOf({ ...staging, nomad: { ...staging.nomad, ...files } });
}
