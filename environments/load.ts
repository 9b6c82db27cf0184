/** The registry of environments, and loading of the selected one. */
import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ProblemError } from "../contracts/problem";
import { isEnvironmentFilePath, readEnvironmentFile, resolveEnvironmentPaths } from "./from-file";
import { lab, labLegacyOnServer1, labWithEgress, labWithoutTailnet, labWithoutServer1 } from "./lab";
import { labWithBrowser } from "./lab-browser";
import { labExistingMachines } from "./lab-existing";
import { labWithMarketDataInConvex } from "./lab-market-data";
import { labRebuilt, labWithS3, labWitnessLeft } from "./lab-s3";
import { DEFAULT_ENVIRONMENT } from "./output";
import { EnvironmentError, parseEnvironment, type EnvironmentParser } from "./parse";
import { findPlaceholders } from "./placeholders";
import { RUNS_IN_SOURCE_CHECKOUT, rejectCheckoutSubdirectory, SOURCE_ROOT } from "./source-root";
import * as productionExports from "./production";
import { environmentSchema, type Environment, type EnvironmentFile, type EnvironmentInput } from "./schema";
import {
  environmentIdentity,
  saveEnvironmentIdentity,
  findSharedValueConflicts,
  readPreviouslyUsedEnvironments,
  type EnvironmentIdentity,
} from "./conflicts";
import { staging } from "./staging";
import { withDefaults } from "./with-defaults";

/**
 * The environment in production.ts: its default export, or its `production` export if the operator's version has no
 * default.
 */
export const production: EnvironmentFile = selectProductionExport(productionExports);

function selectProductionExport(exported: {
  default?: EnvironmentFile;
  production?: EnvironmentFile;
}): EnvironmentFile {
  return exported.default ?? exported.production!;
}

const ENVIRONMENTS: Readonly<Record<string, EnvironmentFile>> = { production, staging, lab };
/**
 * Variants of the lab, which can be selected by name but are not listed as environments. All share the lab's name and
 * Terraform state, except "lab-legacy-on-server-1" and "lab-existing-machines", which are separate labs.
 */
const LAB_VARIANTS: Readonly<Record<string, EnvironmentFile>> = {
  "lab-without-server-1": labWithoutServer1,
  "lab-legacy-on-server-1": labLegacyOnServer1,
  "lab-without-tailnet": labWithoutTailnet,
  "lab-with-egress": labWithEgress,
  "lab-market-data-in-convex": labWithMarketDataInConvex,
  "lab-with-browser": labWithBrowser,
  "lab-with-s3": labWithS3,
  "lab-rebuilt": labRebuilt,
  "lab-witness-left": labWitnessLeft,
  "lab-existing-machines": labExistingMachines,
};

export { DEFAULT_ENVIRONMENT };

function environmentNames(): string[] {
  return Object.keys(ENVIRONMENTS);
}

/** Returns the Terraform backends of all registered environments except the named one. */
export function otherEnvironmentsTerraformBackends(name: string): EnvironmentInput["backend"][] {
  return Object.values(ENVIRONMENTS).flatMap((other) => (other.name === name ? [] : [withDefaults(other).backend]));
}

/** Maps the name of each environment that was loaded from a file to that file's path. */
const files = new Map<string, string>();
/** Maps the name of each loaded environment to the GVFX_ENV value that selected it. */
const selectors = new Map<string, string>();

/** Returns the GVFX_ENV value that selects the named environment. */
export function getGvfxEnvValue(name: string): string {
  return selectors.get(name) ?? name;
}

/** Returns the path of the file that defines the named environment. */
export function environmentFilePath(name: string): string {
  return files.get(name) ?? `environments/${name}.ts`;
}

/**
 * Loads and validates the selected environment, and checks that it shares no state or files with another one.
 * @param selector the value of GVFX_ENV: a name or a file path
 * @throws ProblemError if the environment does not exist
 * @throws EnvironmentError if it is invalid
 * @throws SourceError if its file cannot be run
 */
export function loadEnvironment(
  selector: string = DEFAULT_ENVIRONMENT,
  parse: EnvironmentParser = parseEnvironment,
): Environment {
  rejectCheckoutSubdirectory();
  const name = isEnvironmentFilePath(selector)
    ? /^gvfx\.([a-z0-9-]+)\.ts$/.exec(relative("", selector))?.[1]
    : selector;
  if (name !== undefined && existsSync(localEnvironmentFileName(name))) return loadLocalFile(name, parse);
  return isEnvironmentFilePath(selector) ? loadFromPath(selector, parse) : loadRegistered(selector, parse);
}

/**
 * Returns the name of the environment file that `gvfx init` writes. If that file exists in the working directory,
 * `GVFX_ENV=<name>` selects it.
 */
export function localEnvironmentFileName(name: string): string {
  return `gvfx.${name}.ts`;
}

/**
 * Checks that `gvfx.<name>.ts` would not shadow a registered environment. Shadowing an example is allowed: its nodes
 * are still placeholders, so it cannot have been deployed.
 * @throws ProblemError if the name is in use
 */
export function requireUnusedEnvironmentName(name: string): void {
  const known = { ...ENVIRONMENTS, ...LAB_VARIANTS };
  if (!Object.hasOwn(known, name) || findPlaceholders(known[name]).some(({ path }) => path.startsWith("nodes"))) return;
  const [local, other] = [localEnvironmentFileName(name), `environments/${known[name].lab ? "lab" : name}.ts`];
  const fix = existsSync(local)
    ? `keep one: delete or rename ${local}, or restore the example ${other} from git`
    : `go on with ${other} (npm start names the next step), restore its example from git, or choose another --name`;
  throw new ProblemError(
    "environment-defined-twice",
    { name, files: [local, other] },
    `${other} defines "${name}" with its own machines, so ${local} cannot define it too.\n` +
      `One of them would be ignored; nothing was done.\nFix: ${fix}`,
  );
}

/**
 * Validates the content of `gvfx.<name>.ts`. The file need not exist yet.
 * @throws EnvironmentError
 */
export function validateLocalEnvironmentFile(
  name: string,
  content: unknown,
  parse: EnvironmentParser = parseEnvironment,
): Environment {
  const file = localEnvironmentFileName(name);
  const environment = parse(file, content);
  if (environment.name !== name)
    throw new EnvironmentError(file, [
      { path: "name", message: `is "${environment.name}", but the file name implies "${name}"`, example: name },
    ]);
  requireNothingShared(
    environmentIdentity(file, environment),
    environmentNames().filter((other) => other !== name),
  );
  return environment;
}

function loadLocalFile(name: string, parse: EnvironmentParser): Environment {
  requireUnusedEnvironmentName(name);
  const file = localEnvironmentFileName(name);
  const environment = validateLocalEnvironmentFile(name, readEnvironmentFile(resolve(file)), parse);
  saveEnvironmentIdentity(environmentIdentity(file, environment));
  selectors.set(name, name);
  files.set(name, file);
  return environment;
}

function loadRegistered(name: string, parse: EnvironmentParser): Environment {
  const known = { ...ENVIRONMENTS, ...LAB_VARIANTS };
  if (!Object.hasOwn(known, name))
    throw new ProblemError(
      "no-environment",
      { name },
      `"${name}" is not an environment; available are ${environmentNames().join(", ")} (environments/load.ts), each gvfx.<name>.ts in this folder, and any file by its path.\n` +
        `Nothing was done.\nFix: GVFX_ENV=${DEFAULT_ENVIRONMENT}`,
    );
  const environment = parse(name, known[name]);
  if (environment.name !== name && !Object.hasOwn(LAB_VARIANTS, name))
    throw new EnvironmentError(name, [
      {
        path: "name",
        message: `is "${environment.name}", but environments/load.ts registers this environment as "${name}": using it would overwrite the files of "${environment.name}"`,
        example: name,
      },
    ]);
  selectors.set(environment.name, name);
  files.delete(environment.name);
  requireNothingShared(
    environmentIdentity(name, environment),
    environmentNames().filter((other) => other !== environment.name),
  );
  return environment;
}

function loadFromPath(path: string, parse: EnvironmentParser): Environment {
  const file = resolve(path);
  const input = readEnvironmentFile(file);
  const inCheckout = RUNS_IN_SOURCE_CHECKOUT && !relative(SOURCE_ROOT, file).startsWith("..");
  const same = inCheckout && environmentNames().find((name) => isDeepStrictEqual(ENVIRONMENTS[name], input));
  if (same && !existsSync(localEnvironmentFileName(same))) return loadRegistered(same, parse);
  const parsed = parse(path, input);
  const environment = inCheckout ? parsed : resolveEnvironmentPaths(dirname(file), parsed);
  const own = environmentIdentity(file, environment);
  requireNothingShared(own, environmentNames());
  saveEnvironmentIdentity(own);
  selectors.set(environment.name, path);
  files.set(environment.name, path);
  return environment;
}

/**
 * Throws if an environment shares its name, state or key files with another environment.
 * @param names the other registered environments
 */
function requireNothingShared(own: EnvironmentIdentity, names: readonly string[]): void {
  // Compare with the registered environments only in a checkout: in an installed package they are just examples. Skip
  // invalid environments, which cannot be loaded.
  const others = (RUNS_IN_SOURCE_CHECKOUT ? names : []).flatMap((name) => {
    const { data } = environmentSchema.safeParse(withDefaults(ENVIRONMENTS[name]), { jitless: true });
    return data ? [environmentIdentity(name, data)] : [];
  });
  const findings = findSharedValueConflicts(own, [
    ...others,
    ...readPreviouslyUsedEnvironments().filter(({ label }) => label !== own.label),
  ]);
  if (findings.length > 0) throw new EnvironmentError(own.label, findings);
}
