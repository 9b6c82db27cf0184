/**
 * Restricts access to state files, and keeps them out of git. They contain the cluster's keys and tokens, and Terraform
 * creates them world-readable.
 */
import { chmodSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { excludeNames, ignoreInFolder, ignoreOwnFolder, requireUntracked } from "../../contracts/git-ignore";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../environments/source-root";
import { listStackIds } from "./output-folder";

/** Returns where cdktf keeps the state of a stack that has no backend, relative to the project's root. */
export const defaultStateFile = (stack: string): string => `terraform.${stack}.tfstate`;

const isStateFile = (name: string): boolean => name.includes(".tfstate");

/**
 * Makes existing state files accessible only to their owner. Their directory is restricted too, which protects files
 * that Terraform creates later.
 */
export function makeStatesPrivate({ name, backend }: Environment, outdir = outputFolder(name)): void {
  // With HCP Terraform, still protect the default local state directory: its files remain after a migration until the
  // operator removes them.
  const states = backend.kind === "local" ? backend.folder : join(".gvfx", "state", name);
  ignoreAccessErrors(() => {
    if (backend.kind === "local") mkdirSync(states, { recursive: true, mode: 0o700 });
    // Restrict the directory only if it holds just state files and dotfiles, because it may be the Git checkout.
    if (readdirSync(states).every((file) => isStateFile(file) || file.startsWith("."))) chmodSync(states, 0o700);
  });
  const stacks = ignoreAccessErrors(() => listStackIds(outdir)) ?? [];
  for (const file of stacks.map(defaultStateFile).flatMap((state) => [state, `${state}.backup`]))
    ignoreAccessErrors(() => chmodSync(file, 0o600));
  // Terraform writes errored.tfstate beside the stack when the backend fails.
  for (const folder of [states, ...stacks.map((stack) => join(outdir, "stacks", stack))])
    for (const file of ignoreAccessErrors(() => readdirSync(folder, { withFileTypes: true })) ?? [])
      if (file.isFile() && isStateFile(file.name)) ignoreAccessErrors(() => chmodSync(join(folder, file.name), 0o600));
}

/**
 * Files with secrets that other programs leave in the project's root: states, plans, cluster snapshots, env files,
 * TradingView's cookies and an unpacked recovery kit. The repository's .gitignore lists them for a clone.
 */
export const FOREIGN_SECRET_FILES: readonly string[] = [
  "*.tfstate*",
  "*tfplan*",
  "*.snap",
  "*.env",
  "*cookies.json",
  "*cookies.txt",
  "tradingview.storage.json",
  "kit.zip",
  "secrets.json",
  "files/**/*.tfstate",
  "outside/**/*.tfstate",
];

/**
 * Makes git ignore the states and plans that Terraform is about to write.
 * @throws ProblemError if git tracks one
 */
export function keepStatesOutOfGit({ backend }: Environment, outdir: string): void {
  const ids = listStackIds(outdir);
  const stacks = ids.map((stack) => join(outdir, "stacks", stack)).filter((folder) => existsSync(folder));
  // The operator's own files may share a state folder or an `--output` folder, so neither is ignored as a whole.
  ignoreAccessErrors(() => ignoreOwnFolder(outdir) || stacks.forEach((folder) => ignoreInFolder(folder, "*")));
  if (!RUNS_IN_SOURCE_CHECKOUT) ignoreAccessErrors(() => excludeNames(".", FOREIGN_SECRET_FILES));
  if (backend.kind === "local") {
    ignoreAccessErrors(() => ignoreOwnFolder(backend.folder) || ignoreInFolder(backend.folder, "*.tfstate*"));
    requireUntracked(backend.folder, ...ids.map((stack) => `${stack}.tfstate*`));
  }
  requireUntracked(outdir, "stacks/*/errored.tfstate", "stacks/*/plan");
}

/**
 * Runs `action`, ignoring missing-file and permission errors. Synth also runs where the states are absent or belong to
 * another user, as in a pull request's pipeline.
 */
function ignoreAccessErrors<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (["ENOENT", "EACCES", "EPERM", "EROFS"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
