/**
 * Finds local state files from before an environment moved to HCP Terraform. While one exists, its workspace must not
 * start with an empty state, or every resource would be created again.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import * as z from "zod";
import { ProblemError } from "../../contracts/problem";
import { STACK_IDS } from "../../contracts/stacks";
import { gvfxInvocation } from "../../environments/invocation";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { findSynthRequest } from "../../environments/synth-request";
import { readCachedBackend } from "./initialization";
import { listStackIds } from "./output-folder";
import { isSandboxStack } from "../../environments/sandbox";

export interface UnmigratedLocalState {
  readonly stack: string;
  readonly file: string;
}

/** Suffix added to a state file's name after it has been uploaded to its workspace. */
export const MOVED_STATE_SUFFIX = ".moved";

const localBackendSchema = z.object({ type: z.literal("local"), config: z.object({ path: z.string() }) });
const emptyStateSchema = z.object({
  resources: z.array(z.unknown()).length(0),
  outputs: z.object({}).strict().optional(),
});

/**
 * Returns the folders that may hold a stack's old local state: the folder that `terraform init` last used, and this
 * repository's default state folder.
 */
function formerStateFolders(env: Environment, stack: string): string[] {
  const outdir = outputFolder(env.name);
  const { data } = localBackendSchema.safeParse(readCachedBackend(outdir, stack));
  const remembered = data && relative("", dirname(resolve(outdir, "stacks", stack, data.config.path)));
  const isFormer = remembered !== undefined && (STACK_IDS.some((id) => id === stack) || holdsPlatformState(remembered));
  return [...new Set([...(isFormer ? [remembered] : []), join(".gvfx", "state", env.name)])];
}

/** Tells the environment's folder from one that a stack of the operator's has chosen, where its state stays. */
const holdsPlatformState = (folder: string): boolean =>
  ["", MOVED_STATE_SUFFIX].some((suffix) => existsSync(join(folder, `foundation.tfstate${suffix}`)));

const listStacks = (env: Environment): string[] =>
  listStackIds(outputFolder(env.name)).filter((id) => !isSandboxStack(id));

function isEmptyState(file: string): boolean {
  const text = readFileSync(file, "utf8");
  try {
    return emptyStateSchema.safeParse(JSON.parse(text)).success;
  } catch {
    // Do not treat a damaged state file as empty: it may be the only record of the resources.
    return false;
  }
}

/** Returns each stack's non-empty local state file, if it has one. @param folder an additional folder to search */
export function findUnmigratedLocalStates(env: Environment, folder?: string): UnmigratedLocalState[] {
  return listStacks(env).flatMap((stack) => {
    const files = [...(folder === undefined ? [] : [folder]), ...formerStateFolders(env, stack)].map((at) =>
      join(at, `${stack}.tfstate`),
    );
    const file = files.find((path) => existsSync(path) && !isEmptyState(path));
    return file === undefined ? [] : [{ stack, file }];
  });
}

/**
 * Lists the state files and backups that remain on disk after a move to HCP Terraform. They still contain secrets.
 * @param folder an additional folder to search
 */
export function findLeftoverStateFiles(env: Environment, folder?: string): string[] {
  const copies = listStacks(env).flatMap((stack) =>
    [...(folder === undefined ? [] : [folder]), ...formerStateFolders(env, stack)]
      .filter((at) => existsSync(at))
      .flatMap((at) =>
        readdirSync(at)
          .filter((name) => name.startsWith(`${stack}.tfstate`))
          .map((name) => join(at, name)),
      ),
  );
  return [...new Set(copies)];
}

/**
 * Refuses to use HCP Terraform while local state files have not been moved to it.
 * @param stack the only stack to check.
 * @default all
 * @throws Error that names the command for moving the states
 */
export function requireExistingState(env: Environment, stack?: string): void {
  // gvfx checks before it runs Terraform, and must be able to synthesize the stacks whose states it moves.
  if (env.backend.kind !== "hcp" || findSynthRequest()) return;
  const files = findUnmigratedLocalStates(env).flatMap((former) =>
    stack === undefined || former.stack === stack ? [former.file] : [],
  );
  if (files.length === 0) return;
  throw new ProblemError(
    "former-states",
    { files },
    `"${env.name}" keeps its states in HCP Terraform, but the local ${files.join(", ")} ${files.length === 1 ? "is" : "are"} not migrated yet.\n` +
      `A workspace that starts empty would create everything a second time, so nothing was done.\n` +
      `Fix: ${gvfxInvocation(env.name)} hcp move-state`,
  );
}
