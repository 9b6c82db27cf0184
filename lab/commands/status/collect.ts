/** Collects the lab's status: machine states from Docker, and health from the platform that runs on them. */
import { HEALTH_CHECK_LABEL } from "../../constructs/names";
import type { Environment } from "../../../environments/schema";
import { createPlatformStatusClients } from "../../../scripts/health/status/sources";
import { observePlatform } from "../../../scripts/health/status/observation";
import type { ObservedPlatform } from "../../../scripts/health/status/report";
import { LabDockerClient, type ContainerState } from "../../systems/docker";
import { readStackOutputs } from "../../../scripts/systems/terraform/state-outputs";
import { ActiveFaults } from "../break/active-faults";
import { listLabMachines, type LabMachineDefinition } from "../../systems/machines";
import { deriveLabStatus, type LabStatus, type MachineStatus } from "./report";
import type { Lab } from "../../environments/schema";
import { connectToLab } from "../../systems/connection";
import { readText } from "../../../contracts/text-file";

interface LabStatusCollectorDependencies {
  /** Docker client. @default the local Docker daemon */
  readonly engine?: LabDockerClient;
  /** Record of the injected faults. @default .gvfx/lab/broken.json */
  readonly activeFaults?: ActiveFaults;
}

/**
 * Returns the status of the lab's machines, cluster and jobs.
 * @throws DockerError when the Docker daemon does not respond
 */
export async function collectLabStatus(
  env: Environment,
  lab: Lab,
  { engine = new LabDockerClient(), activeFaults = new ActiveFaults() }: LabStatusCollectorDependencies = {},
): Promise<LabStatus> {
  const isUp = readStackOutputs(env, "lab") !== undefined;
  const machines = listLabMachines(env, lab);
  const [states, platform] = await Promise.all([
    engine.inspect(machines.map(({ container }) => container)),
    isUp
      ? observePlatform(createPlatformStatusClients(connectToLab(env, lab, {}, readText, engine)))
      : stoppedLabObservation(env),
  ]);
  const derive = (containers: readonly ContainerState[]): LabStatus =>
    deriveLabStatus({
      ...platform,
      machines: machines.map((machine) =>
        machineStatus(
          machine,
          containers.find(({ name }) => name === machine.container),
        ),
      ),
      broken: activeFaults.read(),
    });
  // Run the machines' health checks only if no other problem was found. Failure drills poll this status while the lab
  // recovers, and the extra processes would slow that recovery without changing the result.
  const status = derive(states);
  return status.problems.length > 0
    ? status
    : derive(await Promise.all(states.map((state) => checkHealth(engine, state))));
}

async function checkHealth(engine: LabDockerClient, state: ContainerState): Promise<ContainerState> {
  const check = state.labels?.[HEALTH_CHECK_LABEL];
  if (!check) return state;
  const { status } = await engine.call(["exec", state.name, "timeout", "10", "sh", "-c", check]);
  return { ...state, health: status === 0 ? "healthy" : "unhealthy" };
}

function stoppedLabObservation(env: Environment): ObservedPlatform {
  const unseen = { error: "the lab is not up" };
  return {
    nomad: unseen,
    consul: unseen,
    ...(env.vault && { vault: unseen }),
    gateways: [],
    lease: unseen,
    expected: { namespace: env.nomad.namespace, nomadServers: 0, nodes: [], consulServers: 0, jobs: [] },
  };
}

function machineStatus({ name, address }: LabMachineDefinition, state: ContainerState | undefined): MachineStatus {
  return {
    name,
    address,
    state: !state ? "missing" : state.paused ? "paused" : state.running ? "running" : "stopped",
    restarts: state?.restarts ?? 0,
    health: state?.health,
  };
}
