/** Writes the checkout's missing env files. Existing files are kept, because an operator may have edited them. */
import { randomBytes } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatEnvFile, buildLegacyEnvironment } from "./environment";

const checkout = process.argv[2];
if (!checkout) {
  console.error("usage: write-environment.js <checkout>");
  process.exit(2);
}
try {
  const { backend, frontend, convex } = buildLegacyEnvironment(process.env, randomBytes(32).toString("hex"));
  for (const [path, values] of [
    ["backend/.env", backend],
    ["frontend/.env.local", frontend],
    ["convex/.env", convex],
  ] as const) {
    const file = join(checkout, path);
    if (!existsSync(file)) writeFileSync(file, formatEnvFile(values), { mode: 0o600 });
  }
} catch (error) {
  console.error(`legacy host double: ${error instanceof Error ? error.message : String(error)}`);
  process.exit(1);
}
