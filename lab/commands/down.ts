/** `gvfx lab down`: removes all of the lab's resources, even after a partial or failed start. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ERRORED_STATE_FILE } from "../../constructs/state/unsaved-state";
import { getGvfxEnvValue } from "../../environments/load";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { containerName } from "../constructs/names";
import { LabDockerClient } from "../systems/docker";
import { SSH_FOLDER } from "../systems/ssh-login";
import { readLabEndpointsAndCredentials } from "../systems/credentials";
import { connect } from "../../scripts/systems/connect";
import { NomadVariablesClient } from "../../scripts/systems/nomad/variables";
import { createLiveStepListReporter } from "./list-reporter";
import { createLogReporter } from "../../scripts/procedure/reporter";
import { runProcedure, type StepTiming } from "../../scripts/procedure/runner";
import type { ProcedureStepSequence } from "../../scripts/procedure/step";
import { listLabStacks, synthesizeLab } from "./terraform";
import { findLocalStateFile } from "../../scripts/systems/terraform/local-states";
import { Terraform } from "../../scripts/systems/terraform/terraform";
import { standaloneTradingCliPath } from "../../scripts/trading/emergency/save";
import type { Lab } from "../environments/schema";

interface LabTeardownOptions {
  /**
   * Whether to first destroy the stacks in reverse order, as on real machines.
   * @default false, because removing the lab's containers also removes everything deployed in them
   */
  readonly stacks?: boolean;
  readonly terminal: boolean;
  readonly write: (line: string) => void;
}

export async function tearDownLab(
  env: Environment,
  lab: Lab,
  { stacks = false, terminal, write }: LabTeardownOptions,
): Promise<StepTiming[]> {
  const terraform = new Terraform(env);
  const isDeployed = (stack: string): boolean => existsSync(findLocalStateFile(env, stack) ?? "");
  const destroys = stacks && isDeployed("lab");
  // The synth names the stacks, and so the steps.
  if (destroys) await synthesizeLab(getGvfxEnvValue(env.name)).catch(adviseRemoval);
  // A stack that was never deployed has no state, and nothing to destroy.
  const inReverse = (destroys ? listLabStacks(outputFolder(env.name)) : [])
    .reverse()
    .filter(isDeployed)
    .flatMap((stack): ProcedureStepSequence => [
      ...(stack === "foundation" ? [{ title: "delete Nomad's variables", run: () => removeNomadVariables(env) }] : []),
      { title: `${stack}: destroy`, run: ({ report }) => terraform.destroy(stack, report) },
    ]);
  const steps = [
    ...inReverse,
    { title: "delete containers, volumes, network and state", run: () => removeLabResources(env, lab) },
  ];
  const reporter = terminal ? await createLiveStepListReporter(steps) : createLogReporter(write);
  const running = runProcedure({ steps }, { reporter });
  return stacks ? running.catch(adviseRemoval) : running;
}

function adviseRemoval(error: Error): never {
  throw new Error(
    `${error.message}\nFix: remove the lab's remaining machines and Terraform states: npm run gvfx -- lab down`,
    { cause: error },
  );
}

/**
 * Deletes all Nomad variables, because Nomad refuses to delete a namespace that has any. Terraform would leave those
 * that store the cutover's event log, which it does not manage.
 */
async function removeNomadVariables(env: Environment): Promise<string> {
  if (!readLabEndpointsAndCredentials(env).nomad) return "nothing to check";
  const variables = new NomadVariablesClient(connect(env).nomad("management"));
  const paths = await variables.list();
  for (const path of paths) await variables.remove(path);
  return `${paths.length} removed`;
}

/**
 * Removes the lab's containers, volumes, network and local files by name, including leftovers of a crash that are in no
 * Terraform state.
 */
async function removeLabResources(env: Environment, lab: Lab): Promise<string> {
  const engine = new LabDockerClient();
  const prefix = containerName("");
  const containers = await engine.lines(["ps", "--all", "--filter", `name=^${prefix}`, "--format", "{{.Names}}"]);
  if (containers.length > 0) await engine.text(["rm", "--force", "--volumes", ...containers]);
  const volumes = await engine.lines(["volume", "ls", "--filter", `name=^${prefix}`, "--format", "{{.Name}}"]);
  if (volumes.length > 0) await engine.text(["volume", "rm", "--force", ...volumes]);
  const networks = await engine.lines([
    "network",
    "ls",
    "--filter",
    `name=^${lab.network.name}$`,
    "--format",
    "{{.Name}}",
  ]);
  if (networks.length > 0) await engine.text(["network", "rm", ...networks]);
  if (env.backend.kind === "local") rmSync(env.backend.folder, { recursive: true, force: true });
  for (const stack of listLabStacks(outputFolder(env.name)))
    rmSync(join(new Terraform(env).folder(stack), ERRORED_STATE_FILE), { force: true });
  for (const file of [env.images.lockFile, env.nomad.rotationFile, env.nomad.caFile])
    if (file) rmSync(file, { force: true });
  // Delete the local files that refer to the removed machines. Data exports and records of past runs are kept.
  for (const left of [
    ".gvfx/lab/data/move",
    ".gvfx/lab/broken.json",
    ".gvfx/lab/ca",
    SSH_FOLDER,
    standaloneTradingCliPath(env),
    join(".gvfx", "plans", env.name),
  ])
    rmSync(left, { recursive: true, force: true });
  return `${containers.length} containers, ${volumes.length} volumes, ${networks.length} network${networks.length === 1 ? "" : "s"}`;
}
