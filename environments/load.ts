/** Which environments there are, and the one that is asked for. */
import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ProblemError } from "../contracts/problem";
import { isPath, readEnvironmentFile, seenFrom } from "./from-file";
import { lab, labLegacyOnServer1, labWithEgress, labWithoutTailnet, labWithoutServer1 } from "./lab";
import { labExistingMachines } from "./lab-existing";
import { labRebuilt, labWithS3, labWitnessLeft } from "./lab-s3";
import { DEFAULT_ENVIRONMENT } from "./output";
import { EnvironmentError, parseEnvironment } from "./parse";
import { IN_CHECKOUT, mustBeRoot, SOURCES } from "./place";
import * as productionExports from "./production";
import { environmentSchema, type Environment, type EnvironmentFile, type EnvironmentInput } from "./schema";
import { holder, noteUse, sharedFindings, usedBefore, type Holder } from "./sharing";
import { isShippedExample } from "./shipped";
import { staging } from "./staging";
import { withDefaults } from "./with-defaults";

/** What production.ts defines: its default export, or `production` in an operator's file that has none. */
export const production: EnvironmentFile = environmentOf(productionExports);

function environmentOf(exported: { default?: EnvironmentFile; production?: EnvironmentFile }): EnvironmentFile {
  return exported.default ?? exported.production!;
}

const ENVIRONMENTS: Readonly<Record<string, EnvironmentFile>> = { production, staging, lab };
/**
 * Of the lab, to be chosen by hand and not counted among the environments. With its name and state: after a loss, without
 * a tailnet, behind exit nodes, with S3. With their own: legacy on a node, existing machines.
 */
const VARIANTS: Readonly<Record<string, EnvironmentFile>> = {
  "lab-without-server-1": labWithoutServer1,
  "lab-legacy-on-server-1": labLegacyOnServer1,
  "lab-without-tailnet": labWithoutTailnet,
  "lab-with-egress": labWithEgress,
  "lab-with-s3": labWithS3,
  "lab-rebuilt": labRebuilt,
  "lab-witness-left": labWitnessLeft,
  "lab-existing-machines": labExistingMachines,
};

export { DEFAULT_ENVIRONMENT };

export function environmentNames(): string[] {
  return Object.keys(ENVIRONMENTS);
}

/** Where the other environments keep their states. */
export function otherBackends(name: string): EnvironmentInput["backend"][] {
  return Object.values(ENVIRONMENTS).flatMap((other) => (other.name === name ? [] : [withDefaults(other).backend]));
}

/** By the name of each environment that came from a file: the path of it. */
const files = new Map<string, string>();
/** By the name of each environment that was loaded: what selected it. */
const selectors = new Map<string, string>();

/** What GVFX_ENV says when it means the environment of this name. */
export function selectorOf(name: string): string {
  return selectors.get(name) ?? name;
}

/** The file that an environment is written in. */
export function fileOf(name: string): string {
  return files.get(name) ?? `environments/${name}.ts`;
}

/**
 * The environment that is meant, validated, and with nothing that belongs to another one.
 * @param selector what GVFX_ENV says: a name, or the path of a file
 * @throws ProblemError when there is none
 * @throws EnvironmentError when it has errors
 * @throws SourceError when its file cannot be run
 */
export function loadEnvironment(selector: string = DEFAULT_ENVIRONMENT): Environment {
  mustBeRoot();
  const name = isPath(selector) ? /^gvfx\.([a-z0-9-]+)\.ts$/.exec(relative("", selector))?.[1] : selector;
  if (name !== undefined && existsSync(localFileOf(name))) return fromLocalFile(name);
  return isPath(selector) ? fromFile(selector) : registered(selector);
}

/** The file that `gvfx init` writes. Where it exists in the working folder, the name selects it. */
export function localFileOf(name: string): string {
  return `gvfx.${name}.ts`;
}

/** @throws ProblemError when a local file of this name would hide an environment that is more than a shipped example */
export function requireFreeName(name: string): void {
  const known = { ...ENVIRONMENTS, ...VARIANTS };
  if (!Object.hasOwn(known, name) || isShippedExample(name, known[name])) return;
  const [local, other] = [localFileOf(name), `environments/${known[name].lab ? "lab" : name}.ts`];
  throw new ProblemError(
    "environment-defined-twice",
    { name, files: [local, other] },
    `${other} defines "${name}" and is not an unedited example, so ${local} cannot define it too.\n` +
      `One of them would be ignored; nothing was done.\n` +
      `Fix: keep one: delete or rename ${local}, or restore the shipped ${other} from git`,
  );
}

/** Validates the content of a local file, which need not exist yet. @throws EnvironmentError */
export function checkLocalFile(name: string, content: unknown): Environment {
  const file = localFileOf(name);
  const environment = parseEnvironment(file, content);
  if (environment.name !== name)
    throw new EnvironmentError(file, [
      { path: "name", message: `is "${environment.name}", but the file name implies "${name}"`, example: name },
    ]);
  mustShareNothing(
    holder(file, environment),
    environmentNames().filter((other) => other !== name),
  );
  return environment;
}

function fromLocalFile(name: string): Environment {
  requireFreeName(name);
  const file = localFileOf(name);
  const environment = checkLocalFile(name, readEnvironmentFile(resolve(file)));
  noteUse(holder(file, environment));
  selectors.set(name, name);
  files.set(name, file);
  return environment;
}

function registered(name: string): Environment {
  const known = { ...ENVIRONMENTS, ...VARIANTS };
  if (!Object.hasOwn(known, name))
    throw new ProblemError(
      "no-environment",
      { name },
      `"${name}" is not an environment; available are ${environmentNames().join(", ")} (environments/load.ts), each gvfx.<name>.ts in this folder, and any file by its path.\n` +
        `Nothing was done.\nFix: GVFX_ENV=${DEFAULT_ENVIRONMENT}`,
    );
  const environment = parseEnvironment(name, known[name]);
  if (environment.name !== name && !Object.hasOwn(VARIANTS, name))
    throw new EnvironmentError(name, [
      {
        path: "name",
        message: `is "${environment.name}", and environments/load.ts registers it as "${name}": it would overwrite the files of "${environment.name}"`,
        example: name,
      },
    ]);
  selectors.set(environment.name, name);
  files.delete(environment.name);
  mustShareNothing(
    holder(name, environment),
    environmentNames().filter((other) => other !== environment.name),
  );
  return environment;
}

function fromFile(path: string): Environment {
  const file = resolve(path);
  const input = readEnvironmentFile(file);
  const inCheckout = IN_CHECKOUT && !relative(SOURCES, file).startsWith("..");
  const same = inCheckout && environmentNames().find((name) => isDeepStrictEqual(ENVIRONMENTS[name], input));
  if (same && !existsSync(localFileOf(same))) return registered(same);
  const parsed = parseEnvironment(path, input);
  const environment = inCheckout ? parsed : seenFrom(dirname(file), parsed);
  const own = holder(file, environment);
  mustShareNothing(own, environmentNames());
  noteUse(own);
  selectors.set(environment.name, path);
  files.set(environment.name, path);
  return environment;
}

/** @param names of registered environments that are others */
function mustShareNothing(own: Holder, names: readonly string[]): void {
  // In a folder of one's own, the environments of the package are examples. One with errors has nothing: it is refused itself.
  const others = (IN_CHECKOUT ? names : []).flatMap((name) => {
    const { data } = environmentSchema.safeParse(withDefaults(ENVIRONMENTS[name]), { jitless: true });
    return data ? [holder(name, data)] : [];
  });
  const findings = sharedFindings(own, [...others, ...usedBefore().filter(({ label }) => label !== own.label)]);
  if (findings.length > 0) throw new EnvironmentError(own.label, findings);
}
