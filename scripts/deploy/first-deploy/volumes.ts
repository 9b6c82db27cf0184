/** Permits the data node's empty volumes to be initialized, which is allowed only once per environment. */
import { kvPaths } from "../../../contracts/kv";
import { ProblemError } from "../../../contracts/problem";
import { NOT_RESTORED_FILE } from "../../../contracts/service-volumes";
import { JOBS } from "../../../contracts/services";
import { quoteShellWord, sh, shellCode } from "../../../contracts/shell";
import { Duration } from "../../../contracts/units";
import {
  VOLUME_INIT_PERMIT_FILE,
  getVolumeInitConsulKey,
  hostVolume,
  listServiceVolumeFolders,
  STATEFUL_JOBS,
  volumeFolder,
} from "../../../contracts/volumes";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import type { Connection } from "../../systems/connection";
import { ConsulCluster } from "../../systems/consul/cluster";
import { NomadClient } from "../../systems/nomad/client";
import { runScript } from "../../systems/ssh";
import type { Terraform } from "../../systems/terraform/terraform";

export interface VolumeInitializationClients {
  /** Runs a script as root on the data node, and returns its output lines. */
  readonly onDataNode: (script: string) => Promise<readonly string[]>;
  readonly consul: () => Pick<ConsulCluster, "read" | "write">;
  /** Returns the IDs of the platform's jobs that exist in Nomad or in the data-plane stack's Terraform state. */
  readonly knownJobs: () => Promise<readonly string[]>;
}

export function createVolumeInitializationClients(
  connection: Connection,
  terraform: Pick<Terraform, "deployed">,
): VolumeInitializationClients {
  return {
    onDataNode: (script) => runScript(connection.machine(connection.env.dataPlane.node), script),
    consul() {
      const { addresses, token, transport } = connection.consul();
      return new ConsulCluster(addresses, token, transport);
    },
    knownJobs: async () => [
      ...(await new NomadClient(connection.nomad("reader")).jobIds()),
      ...(await terraform.deployed("data-plane")).flatMap((address) => /^nomad_job\.(.+)/.exec(address)?.[1] ?? []),
    ],
  };
}

/**
 * The jobs with a data volume, each with the `test` arguments that detect existing data on it. The jobs run the same
 * check at start-up (constructs/jobs/first-boot.ts).
 */
const VOLUMES = [
  { job: JOBS.postgres, hasData: "-s pgdata/PG_VERSION" },
  { job: JOBS.objectstore, hasData: "-d .minio.sys" },
] as const;
/**
 * How long a permit file, which lets a job initialize an empty volume, is valid: enough for a pause at the confirmation
 * prompt and for image pulls. A resumed deploy renews it.
 */
const PERMIT_VALIDITY = Duration.hours(6);
const VOLUME_STATES = ["data", "permitted", "empty"];

/**
 * Writes a permit file to each empty volume, which lets its job initialize it. Safe to repeat: the Consul key that
 * records the platform's first boot is written after the permit files, and before any job can use them.
 * @param options.resumed true if an earlier first deploy stopped before the platform was healthy
 * @returns a message for the operator
 * @throws ProblemError if a volume is empty although the platform has run before
 */
export async function permitVolumeInitialization(
  env: Environment,
  systems: VolumeInitializationClients,
  { resumed = false }: { readonly resumed?: boolean } = {},
): Promise<string> {
  const { node, initializeEmptyVolumes } = env.dataPlane;
  if (initializeEmptyVolumes) return "dataPlane.initializeEmptyVolumes is set, so every empty volume is initialized";
  const volumes = await inspectVolumes(env, systems);
  const inState = (wanted: string): string[] =>
    volumes.flatMap(({ folder, state }) => (state === wanted ? folder : []));
  const [empty, withData] = [inState("empty"), inState("data")];
  if (withData.length === volumes.length) return `the volumes on ${node} have data, which is kept`;

  const key = getVolumeInitConsulKey(env.nomad.namespace);
  const consul = systems.consul();
  const recorded = await consul.read(key);
  const blank = [...inState("permitted"), ...empty];
  // An empty volume means lost data if the platform has run before, so look for evidence of that. A volume that still
  // has the file permitting its initialization does not count as empty: its first boot was interrupted.
  const evidence =
    (empty.length > 0 && recorded && `Consul's key ${key} records a first boot (${recorded.value})`) ||
    (empty.length > 0 && withData.length > 0 && `${withData[0]} has data`) ||
    (await findCutoverKey(env, systems)) ||
    // Ignore deployed stateless jobs if this deploy is resumed and every volume without data still has its
    // initialization permit file. Those jobs are registered even if the stateful jobs never started, so they do not
    // prove data loss.
    ((empty.length > 0 || !resumed) && (await findDeployedStatelessJob(systems)));
  if (evidence) throw lostVolumeError(env, blank, evidence);
  const writePermit = (folder: string): string =>
    `echo $(($(date +%s) + ${PERMIT_VALIDITY.seconds})) >${quoteShellWord(`${folder}/${VOLUME_INIT_PERMIT_FILE}`)}`;
  const { volumesRoot } = env.nodes.find(({ name }) => name === node)!;
  const permitServices = listServiceVolumeFolders(env, volumesRoot).map(
    (folder) => sh`rm -f ${folder}/${NOT_RESTORED_FILE}`,
  );
  await systems.onDataNode(["set -e", ...permitServices, ...blank.map(writePermit)].join("\n"));
  if (!recorded) await consul.write(key, `${node}, ${new Date().toISOString()}`, undefined);
  return `${blank.join(" and ")} on ${node} will be initialized once, without data`;
}

async function inspectVolumes(
  env: Environment,
  { onDataNode }: VolumeInitializationClients,
): Promise<{ readonly folder: string; readonly state: string }[]> {
  const { volumesRoot, name } = env.nodes.find((node) => node.name === env.dataPlane.node)!;
  const folders = VOLUMES.map(({ job }) => volumeFolder(volumesRoot, hostVolume(job)));
  const lines = await onDataNode(
    VOLUMES.map(
      ({ job, hasData }, at) =>
        // Report an inaccessible volume as unreadable: without root, the Postgres folder would appear empty.
        sh`if ! cd ${folders[at]} || [ ! -w . ] || { [ -e pgdata ] && [ ! -x pgdata ]; }; then echo ${job}=unreadable
elif [ ${shellCode(hasData)} ]; then echo ${job}=data
elif [ -e ${VOLUME_INIT_PERMIT_FILE} ]; then echo ${job}=permitted
else echo ${job}=empty; fi`,
    ).join("\n"),
  );
  return VOLUMES.map(({ job }, at) => {
    const state = VOLUME_STATES.find((one) => lines.includes(`${job}=${one}`));
    if (state) return { folder: folders[at], state };
    throw new ProblemError(
      "volume-unreadable",
      { folder: folders[at] },
      `${folders[at]} on ${name} is missing or not accessible, so it is unknown whether it has data.\n` +
        `Fix: mount its disk, deploy foundation, and allow the SSH user sudo without a password`,
    );
  });
}

/**
 * Returns evidence that the platform has run before if the cutover stack's Consul key exists. Needed for environments
 * deployed by earlier platform releases or by cdktf alone, which did not record their first boot in Consul.
 */
async function findCutoverKey(env: Environment, { consul }: VolumeInitializationClients): Promise<string | undefined> {
  const { workerOwner } = kvPaths(env.nomad.namespace);
  return (await consul().read(workerOwner)) && `Consul has the cutover stack's key ${workerOwner}`;
}

/**
 * Returns evidence that the platform has run before if a stateless job exists in Nomad or in the data-plane stack's
 * Terraform state. Stateless jobs are deployed after the two jobs with volumes.
 */
async function findDeployedStatelessJob({ knownJobs }: VolumeInitializationClients): Promise<string | undefined> {
  const known = await knownJobs();
  const later = Object.values(JOBS).find((job) => !STATEFUL_JOBS.includes(job) && known.includes(job));
  return later && `${later} was deployed`;
}

function lostVolumeError(env: Environment, empty: readonly string[], evidence: string): ProblemError {
  const { node } = env.dataPlane;
  return new ProblemError(
    "volume-lost",
    { node, empty, evidence },
    `${empty.join(" and ")} on ${node} ${empty.length === 1 ? "is" : "are"} empty, but this is not the first boot: ${evidence}.\n` +
      `The disk is not mounted or was lost. Nothing was initialized.\n` +
      `Fix: mount the disk, or restore a backup: ${gvfxInvocation(env.name)} data restore --in-place --confirm ${env.name}\n` +
      `To start without data on purpose, set dataPlane.initializeEmptyVolumes to true for one deploy.`,
  );
}
