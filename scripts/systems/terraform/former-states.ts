/** States that an environment kept in files before HCP Terraform. While one is there, its workspace must not begin empty: everything would be made a second time. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import * as z from "zod";
import { rememberedBackend } from "../../../constructs/state/initialization";
import { ProblemError } from "../../../contracts/problem";
import { STACK_IDS } from "../../../contracts/stacks";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import { parseJson } from "../../command/json";

type StackId = (typeof STACK_IDS)[number];

export interface FormerState {
  readonly stack: StackId;
  readonly file: string;
}

/** What the name of a state's file ends with once its workspace has the state. */
export const MOVED = ".moved";

const localSchema = z.object({ type: z.literal("local"), config: z.object({ path: z.string() }) });
const emptyStateSchema = z.object({
  resources: z.array(z.unknown()).length(0),
  outputs: z.object({}).strict().optional(),
});

/** Folders that may have a stack's former state: the one that Terraform remembers, and the one that this repository's environments have. */
function foldersOf(env: Environment, stack: string): string[] {
  const outdir = outputFolder(env.name);
  const { data } = localSchema.safeParse(rememberedBackend(outdir, stack));
  const remembered = data && relative("", dirname(resolve(outdir, "stacks", stack, data.config.path)));
  return [...new Set([...(remembered === undefined ? [] : [remembered]), join(".gvfx", "state", env.name)])];
}

/** @param folder where else to search. @default nowhere */
export function findFormerStates(env: Environment, folder?: string): FormerState[] {
  return STACK_IDS.flatMap((stack) => {
    const files = [...(folder === undefined ? [] : [folder]), ...foldersOf(env, stack)].map((at) =>
      join(at, `${stack}.tfstate`),
    );
    const file = files.find(
      (path) => existsSync(path) && !emptyStateSchema.safeParse(parseJson(readFileSync(path, "utf8"))).success,
    );
    return file === undefined ? [] : [{ stack, file }];
  });
}

/** What Terraform and a move have left of former states: copies, with every secret that was in them. @param folder where else to search. @default nowhere */
export function findLeftoverStateFiles(env: Environment, folder?: string): string[] {
  const copies = STACK_IDS.flatMap((stack) =>
    [...(folder === undefined ? [] : [folder]), ...foldersOf(env, stack)]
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
 * @param stack the only one to check. @default all
 * @throws Error that names the command by which states are moved
 */
export function requireExistingState(env: Environment, stack?: string): void {
  if (env.backend.kind !== "hcp") return;
  const files = findFormerStates(env).flatMap((former) =>
    stack === undefined || former.stack === stack ? [former.file] : [],
  );
  if (files.length === 0) return;
  throw new ProblemError(
    "former-states",
    { files },
    `"${env.name}" keeps its states in HCP Terraform, and ${files.join(", ")} ${files.length === 1 ? "is" : "are"} still here.\n` +
      `A workspace that starts empty would create everything a second time, so nothing was done.\n` +
      `Fix: ${gvfxFor(env.name)} hcp move-state`,
  );
}
