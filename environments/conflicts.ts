/** Detects environments that share a name, state or key file, and would therefore overwrite each other's data. */
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { writeFileAtomically } from "../contracts/atomic-file";
import { ignoreOwnFolder } from "../contracts/git-ignore";
import { DEFAULT_ENVIRONMENT, outputFolder } from "./output";
import type { Environment } from "./schema";
import type { ValidationFinding } from "./schema/finding";

/** The names and paths that one environment must not share with any other. */
export interface EnvironmentIdentity {
  readonly name: string;
  /** The environment's registered name or the path of its file, as shown in messages. */
  readonly label: string;
  /** The values that must be unique to the environment, by field path. */
  readonly own: Readonly<Record<string, string | undefined>>;
}

const SHARED_STATE_RISK = "a deploy could change or destroy the other environment's machines and data";
/**
 * For each field that must be unique: the consequence of sharing it, and a function that suggests a value from the
 * environment's name.
 */
const UNIQUE_FIELDS: Readonly<Record<string, readonly [why: string, instead: (name: string) => string]>> = {
  name: [`both would write to ${outputFolder("<name>")} and .gvfx/<name>`, (name) => `${name}-2`],
  "backend.folder": [SHARED_STATE_RISK, (name) => `.gvfx/state/${name}`],
  "backend.workspacePrefix": [SHARED_STATE_RISK, (name) => `gvfx-${name}`],
  "nomad.rotationFile": [
    "rotating one environment's keys would partly rotate the other's",
    (name) => `environments/${name}.rotation.json`,
  ],
  "nomad.caFile": [
    "one of them would trust the other's Nomad CA instead of its own",
    (name) => `environments/${name}.ca.pem`,
  ],
};

export function environmentIdentity(label: string, { name, backend, nomad }: Environment): EnvironmentIdentity {
  const state =
    backend.kind === "local"
      ? { "backend.folder": canonicalPath(backend.folder) }
      : {
          "backend.workspacePrefix":
            `${backend.hostname}/${backend.organization}/${backend.workspacePrefix}`.toLowerCase(),
        };
  return {
    name,
    label,
    own: {
      name,
      ...state,
      "nomad.rotationFile": canonicalPath(nomad.rotationFile),
      "nomad.caFile": canonicalPath(nomad.caFile),
    },
  };
}

/** Returns a canonical absolute path with symbolic links resolved, even if the file does not exist yet. */
function canonicalPath(path: string): string {
  const absolute = resolve(path);
  return existsSync(absolute) || absolute === dirname(absolute)
    ? realpathSync(absolute)
    : join(canonicalPath(dirname(absolute)), basename(absolute));
}

/**
 * Returns a finding for each value that an environment shares with another but that must be unique.
 * @param established whether `one` must stay usable when another environment copies its values. Only a value that
 * contains the other's name then counts
 */
export function findSharedValueConflicts(
  one: EnvironmentIdentity,
  others: readonly EnvironmentIdentity[],
  established = false,
): ValidationFinding[] {
  return others.flatMap((other) =>
    Object.entries(UNIQUE_FIELDS).flatMap(([path, [why, instead]]) => {
      const value = one.own[path];
      if (value === undefined || value !== other.own[path]) return [];
      // Show a relative path, as the operator would write it. The parent directories do not help to identify the
      // environment.
      const shown = value.startsWith("/") ? relative("", value) : value;
      if (established && !shown.includes(other.name)) return [];
      // Choose which of the two conflicting environments should change the shared value. Production never has to;
      // otherwise, an environment whose name appears in the value keeps it.
      const changes =
        other.name === DEFAULT_ENVIRONMENT || (one.name !== DEFAULT_ENVIRONMENT && shown.includes(other.name))
          ? one
          : other;
      return [
        {
          path,
          message: `${shown} is also used by "${other.label}": ${why}; change it in "${changes.label}"`,
          example: instead(changes.name),
        },
      ];
    }),
  );
}

/** Returns the path of the JSON file that records which source file last defined the named environment. */
const usageRecordPath = (name: string): string => join(".gvfx", name, "environment.json");

/**
 * Returns the file-based environments that were previously used in this directory, except those whose file no longer
 * exists.
 */
export function readPreviouslyUsedEnvironments(): EnvironmentIdentity[] {
  const notes = existsSync(".gvfx") ? readdirSync(".gvfx").map(usageRecordPath).filter(existsSync) : [];
  return notes.flatMap((note) => {
    try {
      const used = JSON.parse(
        readFileSync(note, "utf8").replace('"nomad.authorityFile"', '"nomad.caFile"'),
      ) as EnvironmentIdentity;
      return existsSync(used.label) ? [used] : [];
    } catch {
      // Ignore a truncated environment.json, which would block every command. The environment's next use rewrites it.
      return [];
    }
  });
}

/** Records that an environment file was used, for {@link readPreviouslyUsedEnvironments}. */
export function saveEnvironmentIdentity(used: EnvironmentIdentity): void {
  const [note, text] = [usageRecordPath(used.name), `${JSON.stringify(used, null, 2)}\n`];
  try {
    // Every command that loads an environment file comes here before it writes a log or a journal.
    ignoreOwnFolder(note);
    if (existsSync(note) && readFileSync(note, "utf8") === text) return;
    writeFileAtomically(note, text);
  } catch {
    // Ignore a failure to write the usage record: a read-only directory holds no new output or state that another
    // environment could overwrite.
  }
}
