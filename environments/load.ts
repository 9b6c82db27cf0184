/** The registry of environments, and loading of the selected one. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ProblemError } from "../contracts/problem";
import { isEnvironmentFilePath, readEnvironmentFile, resolveEnvironmentPaths } from "./from-file";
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
} from "./conflicts";
import { findSharedMachines, hasFirstClaim, type MachineClaim, parseMachineClaim } from "./shared-machines";
import { staging } from "./staging";
import { findSynthRequest } from "./synth-request";
import { withDefaults } from "./with-defaults";
import { loadSandboxEnvironments } from "./add-ons";
import { findSandbox } from "./sandbox";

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

/** The environments that a sandbox registers. */
export interface SandboxEnvironments {
  readonly listed: Readonly<Record<string, EnvironmentFile>>;
  /** Environments that can be selected but are not listed. Their `name` may differ from their key. */
  readonly variants: Readonly<Record<string, EnvironmentFile>>;
}

const { listed = {}, variants = {} } = loadSandboxEnvironments<SandboxEnvironments>() ?? {};
const ENVIRONMENTS: Readonly<Record<string, EnvironmentFile>> = { production, staging, ...listed };

export { DEFAULT_ENVIRONMENT };

function environmentNames(): string[] {
  return Object.keys(ENVIRONMENTS);
}

/** Returns the Terraform backends of all registered environments except the named one. */
export function otherEnvironmentsTerraformBackends(name: string): EnvironmentInput["backend"][] {
  return Object.values(ENVIRONMENTS).flatMap((other) => (other.name === name ? [] : [withDefaults(other).backend]));
}

/** Matches the name of a local environment file, and captures the environment's name. */
const LOCAL_FILE = /^gvfx\.([a-z0-9-]+)\.ts$/;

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
  return files.get(name) ?? registeredFilePath(name);
}

function registeredFilePath(name: string): string {
  const sandbox = findSandbox(ENVIRONMENTS[name] ?? variants[name] ?? {});
  return sandbox ? `${sandbox.name}/environments/${name}.ts` : `environments/${name}.ts`;
}

/**
 * Loads and validates the selected environment, and checks that it shares no state or files with another one, and
 * names no machine that another one owns.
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
  const environment = loadSelected(selector, parse);
  const request = findSynthRequest();
  return request?.lockFile !== undefined && request.name === environment.name
    ? { ...environment, images: { ...environment.images, lockFile: request.lockFile } }
    : environment;
}

function loadSelected(selector: string, parse: EnvironmentParser): Environment {
  const name = isEnvironmentFilePath(selector) ? LOCAL_FILE.exec(relative("", selector))?.[1] : selector;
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
  const known = { ...ENVIRONMENTS, ...variants };
  if (!Object.hasOwn(known, name) || isExample(known[name])) return;
  const [local, other] = [localEnvironmentFileName(name), registeredFilePath(findSandbox(known[name])?.name ?? name)];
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

const isExample = (environment: object): boolean =>
  findPlaceholders(environment).some(({ path }) => path.startsWith("nodes"));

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
  requireOwnMachines(environment, "load", file);
  requireNothingShared(
    environment,
    file,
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
  const known = { ...ENVIRONMENTS, ...variants };
  if (!Object.hasOwn(known, name))
    throw new ProblemError(
      "no-environment",
      { name },
      `"${name}" is not an environment; available are ${environmentNames().join(", ")} (environments/load.ts), each gvfx.<name>.ts in this folder, and any file by its path.\n` +
        `Nothing was done.\nFix: GVFX_ENV=${DEFAULT_ENVIRONMENT}`,
    );
  const environment = parse(name, known[name]);
  if (environment.name !== name && !Object.hasOwn(variants, name))
    throw new EnvironmentError(name, [
      {
        path: "name",
        message: `is "${environment.name}", but environments/load.ts registers this environment as "${name}": using it would overwrite the files of "${environment.name}"`,
        example: name,
      },
    ]);
  selectors.set(environment.name, name);
  files.delete(environment.name);
  requireOwnMachines(environment, "load");
  requireNothingShared(
    environment,
    name,
    environmentNames().filter((other) => other !== environment.name),
  );
  return environment;
}

const isInCheckout = (file: string): boolean =>
  RUNS_IN_SOURCE_CHECKOUT && !relative(SOURCE_ROOT, file).startsWith("..");

function loadFromPath(path: string, parse: EnvironmentParser): Environment {
  const file = resolve(path);
  const input = readEnvironmentFile(file);
  const inCheckout = isInCheckout(file);
  const same = inCheckout && environmentNames().find((name) => isDeepStrictEqual(ENVIRONMENTS[name], input));
  if (same && !existsSync(localEnvironmentFileName(same))) return loadRegistered(same, parse);
  const parsed = parse(path, input);
  const environment = inCheckout ? parsed : resolveEnvironmentPaths(dirname(file), parsed);
  requireOwnMachines(environment, "load", path);
  requireNothingShared(environment, file, environmentNames());
  saveEnvironmentIdentity(environmentIdentity(file, environment));
  selectors.set(environment.name, path);
  files.set(environment.name, path);
  return environment;
}

/**
 * Throws if an environment shares its name, state or key files with another environment.
 * @param names the other registered environments
 */
function requireNothingShared(environment: Environment, label: string, names: readonly string[]): void {
  const own = environmentIdentity(label, environment);
  // Compare with the registered environments only in a checkout: in an installed package they are just examples. Skip
  // invalid environments, which cannot be loaded.
  const others = (RUNS_IN_SOURCE_CHECKOUT ? names : []).flatMap((name) => {
    const { data } = environmentSchema.safeParse(withDefaults(ENVIRONMENTS[name]), { jitless: true });
    return data ? [environmentIdentity(name, data)] : [];
  });
  const used = readPreviouslyUsedEnvironments().filter((other) => other.label !== label);
  const claim = parseMachineClaim(label, environment, "");
  const findings = findSharedValueConflicts(own, [...others, ...used], claim !== undefined && hasFirstClaim(claim));
  if (findings.length > 0) throw new EnvironmentError(own.label, findings);
}

/**
 * Throws if an environment names a machine, the Consul keys or a tailnet tag of another environment. Sandboxes and the
 * shipped examples have no real machines.
 * @param purpose "load" accepts a machine of which neither is the evident owner, so that both can still halt trading
 * @param file the environment's file, unless it is a registered one
 * @throws EnvironmentError
 */
export function requireOwnMachines(
  environment: Environment,
  purpose: "load" | "synth",
  file = files.get(environment.name),
): void {
  const own = parseMachineClaim(file ?? environmentFilePath(environment.name), environment, "");
  // A deployed production runs no other file, so that none can delay or stop it.
  if (!own || hasFirstClaim(own) || (file === undefined && isExample(environment))) return;
  const findings = findSharedMachines(own, readOtherMachineClaims(own), purpose === "synth");
  if (findings.length > 0) throw new EnvironmentError(own.file, findings);
}

/**
 * Returns the machines of the other environments: the registered ones, the local files in the working directory and
 * beside `own`, and the files that were used here before.
 */
function readOtherMachineClaims(own: MachineClaim): MachineClaim[] {
  const registered = (RUNS_IN_SOURCE_CHECKOUT ? Object.entries(ENVIRONMENTS) : []).map(([name, content]) =>
    isExample(content) ? undefined : parseMachineClaim(`environments/${name}.ts`, content, ""),
  );
  const siblings = [".", dirname(own.file)]
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder).flatMap((name) => (LOCAL_FILE.test(name) ? [join(folder, name)] : [])));
  const paths = new Set(
    [...siblings, ...readPreviouslyUsedEnvironments().map(({ label }) => label)].map((path) => resolve(path)),
  );
  paths.delete(resolve(own.file));
  const fromFiles = [...paths].map((path) => {
    try {
      return parseMachineClaim(relative("", path), readEnvironmentFile(path), isInCheckout(path) ? "" : dirname(path));
    } catch {
      // A file that cannot be run must not block the others. Its nodes still refuse another environment.
      return undefined;
    }
  });
  return [...registered, ...fromFiles].flatMap((other) => (other && other.name !== own.name ? [other] : []));
}
