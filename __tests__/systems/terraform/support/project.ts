/** A project in a throw-away working directory, whose foundation stack needs no provider. */
import { existsSync, readFileSync } from "node:fs";
import { writeFileAtomically } from "../../../../contracts/atomic-file";
import type { Environment } from "../../../../environments/schema";
import { environment } from "../../../jobs/support/example-environment";
import { TerraformFolder } from "./terraform";

export const STACK = "cdktf.out/stacks/foundation";
export const STATE = ".gvfx/state/production/foundation.tfstate";
export const localEnvironment: Environment = {
  ...environment,
  backend: { kind: "local", folder: ".gvfx/state/production" },
};

/** Gives each test its own working directory, and restores the process's variables. */
export function useProject(): void {
  const [home, variables] = [process.cwd(), { ...process.env }];
  let folder: TerraformFolder;
  beforeEach(() => process.chdir((folder = new TerraformFolder()).path));
  afterEach(() => {
    for (const name of Object.keys(process.env)) if (!(name in variables)) delete process.env[name];
    process.chdir(home);
    folder.remove();
  });
}

/** Double of a synth: replaces the stack with one of these `terraform_data` resources, and returns it. */
export function writeStack(resources: Record<string, Record<string, unknown>>) {
  const stack = {
    terraform: { backend: { local: { path: `../../../${STATE}` } } },
    resource: { terraform_data: resources },
  };
  writeFileAtomically(`${STACK}/cdk.tf.json`, JSON.stringify(stack));
  return stack;
}

/** Returns the names of the resources in a state, with "!" after a tainted one. */
export function storedResources(file = STATE): string[] {
  if (!existsSync(file)) return [];
  const { resources } = JSON.parse(readFileSync(file, "utf8")) as {
    resources: { name: string; instances: { status?: string }[] }[];
  };
  return resources.map(({ name, instances }) => `${name}${instances[0].status === "tainted" ? "!" : ""}`);
}

export const provision = (command: string) => ({ provisioner: [{ "local-exec": { command } }] });
