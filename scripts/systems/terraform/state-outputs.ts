/** Reads the outputs of a stack from its local state, without running Terraform. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeTextBytes } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";

export type TerraformStateOutputs = Readonly<Record<string, { readonly value: unknown } | undefined>>;

/**
 * Cache of each state file's content and parsed outputs. One command reads tokens from a state dozens of times, and a
 * state is slow to parse.
 */
const parsedStates = new Map<
  string,
  { readonly content: Buffer; readonly outputs: TerraformStateOutputs | undefined }
>();

/** Outputs of a deployed stack; undefined when it was never deployed, or was destroyed. */
export function readStackOutputs(env: Environment, stack: string): TerraformStateOutputs | undefined {
  if (env.backend.kind !== "local")
    throw new Error(
      `the state of "${env.name}" is in HCP Terraform, but outputs can be read only from local state files (backend.kind = "local")`,
    );
  const file = join(env.backend.folder, `${stack}.tfstate`);
  if (!existsSync(file)) return undefined;
  const content = readFileSync(file);
  const cached = parsedStates.get(file);
  if (cached?.content.equals(content)) return cached.outputs;
  const outputs = parseOutputs(file, decodeTextBytes(content));
  parsedStates.set(file, { content, outputs });
  return outputs;
}

function parseOutputs(file: string, text: string): TerraformStateOutputs | undefined {
  // Treat an empty file as an empty state: Terraform creates one when it first locks the state.
  const state = parseJson(text.trim() || "{}");
  if (typeof state !== "object" || state === null)
    throw new Error(
      `${file} is not a Terraform state, so its outputs cannot be read.\n` +
        `Fix: wait for a running deploy to finish, or restore the file from ${file}.backup`,
    );
  const { outputs = {} } = state as { outputs?: TerraformStateOutputs };
  return Object.keys(outputs).length > 0 ? outputs : undefined;
}
