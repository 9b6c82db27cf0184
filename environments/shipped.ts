/** Detects whether production.ts and staging.ts are still the shipped examples, or were edited by the operator. */
import { createHash } from "node:crypto";
import { staging } from "./example";
import type { EnvironmentFile } from "./schema";

/** Digest of the values in the shipped production.ts. Update it only together with that example. */
const PRODUCTION_DIGEST = "9984b699008b1dd989d7f70b4a9c8c894a586547da9e2d7b731e27aa38b935bf";

/** Returns the SHA-256 of an environment's values. Comments and formatting do not affect it. */
export function environmentDigest(file: EnvironmentFile): string {
  return createHash("sha256").update(JSON.stringify(file)).digest("hex");
}

export function isShippedExample(name: string, file: EnvironmentFile): boolean {
  if (name === "production") return environmentDigest(file) === PRODUCTION_DIGEST;
  const files = { rotationFile: "environments/staging.rotation.json", authorityFile: "environments/staging.ca.pem" };
  return (
    name === "staging" &&
    environmentDigest(file) === environmentDigest({ ...staging, nomad: { ...staging.nomad, ...files } })
  );
}
