/** Migrates the environment file in a recovery kit of 1.3.0 or earlier, which may use names that no longer exist. */
import { mkdirSync } from "node:fs";
import { basename, dirname, isAbsolute, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { decodeTextBytes } from "../../../contracts/text-file";
import { SourceError } from "../../../environments/compile.cjs";
import { runEnvironmentSource } from "../../../environments/from-file";
import { isNonArrayObject } from "../../../environments/schema/paths";

/** Each field's parent, its name in the kit, and its current name. A field without one had no effect. */
const FORMER_FIELDS: readonly (readonly [parent: readonly string[], former: string, current?: string])[] = [
  [["nomad"], "authorityFile", "caFile"],
  [["egress"], "askedAt", "addressServices"],
  [["lease", "fallback"], "authority", "ca"],
  [["dataPlane", "backup", "clusterSnapshots", "vault"], "authority", "ca"],
  [["legacy", "pidFiles"], "rlService"],
  [["legacy", "commands"], "stop"],
  [["legacy", "commands"], "restart"],
  [["legacy", "commands"], "status"],
];
/** The last statement of production.ts, with its comment. It served only other environment files. */
const FORMER_EXAMPLE_EXPORT = /(?:^\/\/.*\r?\n)*^export \{ production \} from ["']#former-production["'];?\r?\n?/m;
const FORMER_EXAMPLE_IMPORT = /import \{ ?production(?: as (\w+))? ?\} from ["']([^"']*)\/production(?:\.ts)?["'];?/;

/** Returns a kit's environment file as this release reads it. A file that needs no migration is returned as it is. */
export function migrateEnvironmentFile(path: string, stored: Buffer): Buffer {
  // Imports are resolved from the file's folder. One outside the working directory is not ours to create.
  if (!isAbsolute(path)) mkdirSync(dirname(path), { recursive: true });
  const original = decodeTextBytes(stored);
  const own = original.replace(FORMER_EXAMPLE_EXPORT, "");
  // The operator's own production.ts may still have the export, so the import is replaced only if it fails.
  for (const text of new Set([own, own.replace(FORMER_EXAMPLE_IMPORT, defineFormerExample)])) {
    const settings = tryRun(path, text);
    if (settings === undefined) continue;
    // Writing out such a file's settings would copy the shell's values, and perhaps secrets, into a committed file.
    const migrated = /\bprocess\.env\b/.test(text) ? settings : replaceFormerFields(settings);
    if (!isDeepStrictEqual(migrated, settings)) return Buffer.from(formatEnvironmentFile(path, migrated));
    return text === original ? stored : Buffer.from(text);
  }
  return own === original ? stored : Buffer.from(own);
}

/** Returns an environment's settings with the current field names. Of a field's two names, the later one counts. */
export function replaceFormerFields(settings: unknown): unknown {
  return FORMER_FIELDS.reduce((value, field) => replaceField(value, ...field), settings);
}

function replaceField(value: unknown, [key, ...rest]: readonly string[], former: string, current?: string): unknown {
  if (!isNonArrayObject(value) || !((key ?? former) in value)) return value;
  if (key) return { ...value, [key]: replaceField(value[key], rest, former, current) };
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, field]) => {
      if (name !== former) return [[name, field]];
      return current === undefined || field === undefined ? [] : [[current, field]];
    }),
  );
}

function defineFormerExample(_statement: string, name: string | undefined, folder: string): string {
  return `import { production as vaultExample } from "${folder}/example";
const ${name ?? "production"} = {
  ...vaultExample,
  nomad: {
    ...vaultExample.nomad,
    rotationFile: "environments/production.rotation.json",
    caFile: "environments/production.ca.pem",
  },
};`;
}

/** A file that cannot be run here is still restored: it may import a file that the operator restores from git. */
function tryRun(path: string, text: string): unknown {
  try {
    return runEnvironmentSource(resolve(path), text);
  } catch (error) {
    if (error instanceof SourceError) return undefined;
    throw error;
  }
}

/** Writes out every setting, because a former field may come from a spread, a function or another file. */
function formatEnvironmentFile(path: string, settings: unknown): string {
  const json = JSON.stringify(settings, null, 2);
  if (path.endsWith(".json")) return `${json}\n`;
  if (!path.endsWith("ts")) return `export default ${json};\n`;
  // environments/load.ts imports staging.ts by that name.
  const exported = basename(path) === "staging.ts" ? "{ environment as staging }" : "default environment";
  return `import type { EnvironmentFile } from "tv-goldviewfx-platform/environments/schema";

const environment: EnvironmentFile = ${json};

export ${exported};
`;
}
