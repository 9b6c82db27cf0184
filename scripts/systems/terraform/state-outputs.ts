/** Reads the outputs and resources of a stack from its local state, without running Terraform. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeTextBytes } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";

export type TerraformStateOutputs = Readonly<Record<string, { readonly value: unknown } | undefined>>;

/** One instance of a resource or data source. */
export interface StateResource {
  readonly type: string;
  readonly attributes: Readonly<Record<string, unknown>>;
}

interface State {
  readonly outputs?: TerraformStateOutputs;
  readonly resources?: readonly {
    readonly type?: string;
    readonly instances?: readonly Partial<Pick<StateResource, "attributes">>[];
  }[];
}

/**
 * Cache of each state file's content and parsed form. One command reads tokens from a state dozens of times, and a
 * state is slow to parse.
 */
const parsedStates = new Map<string, { readonly content: Buffer; readonly state: State }>();

/** Outputs of a deployed stack; undefined when it was never deployed, or was destroyed. */
export function readStackOutputs(env: Environment, stack: string): TerraformStateOutputs | undefined {
  if (env.backend.kind !== "local")
    throw new Error(
      `the state of "${env.name}" is in HCP Terraform, but outputs can be read only from local state files (backend.kind = "local")`,
    );
  const { outputs = {} } = readState(join(env.backend.folder, `${stack}.tfstate`));
  return Object.keys(outputs).length > 0 ? outputs : undefined;
}

/** Returns the resources and data sources in a state file; none if there is no such file. */
export function readStateResources(file: string | undefined): StateResource[] {
  const { resources = [] } = file === undefined ? {} : readState(file);
  return resources.flatMap(({ type = "", instances = [] }) =>
    instances.map(({ attributes = {} }) => ({ type, attributes })),
  );
}

function readState(file: string): State {
  if (!existsSync(file)) return {};
  const content = readFileSync(file);
  const cached = parsedStates.get(file);
  if (cached?.content.equals(content)) return cached.state;
  const state = parseState(file, decodeTextBytes(content));
  parsedStates.set(file, { content, state });
  return state;
}

function parseState(file: string, text: string): State {
  // Treat an empty file as an empty state: Terraform creates one when it first locks the state.
  const state = parseJson(text.trim() || "{}");
  if (typeof state !== "object" || state === null)
    throw new Error(
      `${file} is not a Terraform state, so its outputs cannot be read.\n` +
        `Fix: wait for a running deploy to finish, or restore the file from ${file}.backup`,
    );
  return state;
}
