/** What each environment must have to itself: two that share it would overwrite each other's files or state. */
import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { DEFAULT_ENVIRONMENT, outputFolder } from "./output";
import type { Environment } from "./schema";
import type { Finding } from "./schema/cross-checks";

/** An environment beside others. */
export interface Holder {
  readonly name: string;
  /** How an operator calls it: its registered name, or the path of its file. */
  readonly label: string;
  /** What it has to itself, by field. */
  readonly own: Readonly<Record<string, string | undefined>>;
}

const STATE = "a deploy could change or destroy the other environment's machines and data";
/** By field: the harm when two environments share its value, and a value to write instead, by the environment's name. */
const FIELDS: Readonly<Record<string, readonly [why: string, instead: (name: string) => string]>> = {
  name: [`both would write to ${outputFolder("<name>")} and .gvfx/<name>`, (name) => `${name}-2`],
  "backend.folder": [STATE, (name) => `.gvfx/state/${name}`],
  "backend.workspacePrefix": [STATE, (name) => `gvfx-${name}`],
  "nomad.rotationFile": [
    "rotating one environment's keys would partly rotate the other's",
    (name) => `environments/${name}.rotation.json`,
  ],
  "nomad.authorityFile": [
    "one of them would trust the other's Nomad CA instead of its own",
    (name) => `environments/${name}.ca.pem`,
  ],
};

export function holder(label: string, { name, backend, nomad }: Environment): Holder {
  const state =
    backend.kind === "local"
      ? { "backend.folder": real(backend.folder) }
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
      "nomad.rotationFile": real(nomad.rotationFile),
      "nomad.authorityFile": real(nomad.authorityFile),
    },
  };
}

/** One result for each file, even if its path is written in several ways. */
function real(path: string): string {
  const whole = resolve(path);
  return existsSync(whole) || whole === dirname(whole)
    ? realpathSync(whole)
    : join(real(dirname(whole)), basename(whole));
}

/** Everything that an environment shares with others and must not. */
export function sharedFindings(one: Holder, others: readonly Holder[]): Finding[] {
  return others.flatMap((other) =>
    Object.entries(FIELDS).flatMap(([path, [why, instead]]) => {
      const value = one.own[path];
      if (value === undefined || value !== other.own[path]) return [];
      // As an operator would write it: the folders above the platform say nothing about whose it is.
      const shown = value.startsWith("/") ? relative("", value) : value;
      // Production keeps its value. Of two others, the one whose name is in the value keeps it.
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

/** Beside an environment's journals: the file that described it when it was last used here. */
const noteOf = (name: string): string => join(".gvfx", name, "environment.json");

/** Environments outside the platform's list that were used here, each from its own file. One whose file is gone is left out. */
export function usedBefore(): Holder[] {
  const notes = existsSync(".gvfx") ? readdirSync(".gvfx").map(noteOf).filter(existsSync) : [];
  return notes.map((note) => JSON.parse(readFileSync(note, "utf8")) as Holder).filter(({ label }) => existsSync(label));
}

/** Records for {@link usedBefore} that a file was used. */
export function noteUse(used: Holder): void {
  const [note, text] = [noteOf(used.name), `${JSON.stringify(used, null, 2)}\n`];
  try {
    if (existsSync(note) && readFileSync(note, "utf8") === text) return;
    mkdirSync(dirname(note), { recursive: true });
    writeFileSync(note, text);
  } catch {
    // Where nothing can be written, there is no output or state either that another environment could overwrite.
  }
}
