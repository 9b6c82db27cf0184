/** Locates the stacks' local state files, without running Terraform or the project's app. */
import { existsSync, readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { readStackConfiguration } from "./manifest";
import { isOwnStack } from "../../../environments/sandbox";

/** Returns the stacks that have a state file in a folder, whether or not main.ts still declares them. */
export function listStacksWithStateFile(folder: string): string[] {
  return (existsSync(folder) ? readdirSync(folder).sort() : []).flatMap(
    (file) => /^(.+)\.tfstate$/.exec(file)?.[1] ?? [],
  );
}

/**
 * Returns the path of a stack's state file, or undefined if its state is remote. A stack of main.ts may have a backend
 * of its own, which is read from its last synth.
 */
export function findLocalStateFile({ name, backend }: Environment, stack: string): string | undefined {
  const declared = isOwnStack(stack) ? readStackConfiguration(outputFolder(name), stack)?.terraform : undefined;
  if (!declared) return backend.kind === "local" ? join(backend.folder, `${stack}.tfstate`) : undefined;
  const local = declared.backend?.local;
  return local && relative("", resolve(outputFolder(name), "stacks", stack, local.path ?? "terraform.tfstate"));
}
