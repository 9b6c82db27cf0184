/** Detects the TypeScript that `cdktf init` installs, but that its template's ts-node and ts-jest cannot use. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isRecord, parseJson } from "../../command/json";

/** The first major version without the JavaScript API that ts-node and ts-jest call. */
const FIRST_NATIVE_VERSION = 7;

function findInstalledVersion(name: string): string | undefined {
  const file = join("node_modules", name, "package.json");
  const manifest = existsSync(file) ? parseJson(readFileSync(file, "utf8")) : undefined;
  return isRecord(manifest) && typeof manifest.version === "string" ? manifest.version : undefined;
}

/** Returns the problem and its fix, or no lines if the working directory's project does not have it. */
export function describeTypeScriptConflict(): string[] {
  const major = Number.parseInt(findInstalledVersion("typescript") ?? "0");
  const tools = ["ts-node", "ts-jest"].filter(findInstalledVersion);
  return major >= FIRST_NATIVE_VERSION && tools.length > 0
    ? [
        `${tools.join(" and ")} cannot run with this project's TypeScript ${major}.`,
        "Fix: npm install --save-dev typescript@5",
      ]
    : [];
}
