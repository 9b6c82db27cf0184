/** Recognizes the container engines that cannot run the lab's nodes, which need systemd and a Docker daemon inside. */
import { z } from "zod";
import { ProblemError } from "../../contracts/problem";
import { Duration, Size } from "../../contracts/units";
import type { ProcessEnvVariables } from "../../scripts/command/io";
import { parseJson } from "../../scripts/command/json";
import { LabDockerClient } from "../systems/docker";
import { readDockerContextVariables } from "../systems/docker-context";
import { formatBytes } from "../../scripts/command/format";

/** The first major Docker version with cgroup v2 and private cgroup namespaces (20.10). */
const MIN_MAJOR_VERSION = 20;
/** Minimum memory that Docker must report. A 4 GiB virtual machine reports less, because its kernel reserves some. */
const MIN_MEMORY = Size.mebibytes(3_584);
/** Timeout for Docker to respond. Docker Desktop's Resource Saver needs up to ten seconds to wake its VM. */
const RESPONSE_TIMEOUT = Duration.seconds(20);
const LOCAL_ENDPOINT = /^(unix:|npipe:|tcp:\/\/(localhost|127\.[\d.]+|\[::1\])(:|$))/;
const USE_SUPPORTED_ENGINE =
  "select Docker Desktop, Colima or a Docker Engine that runs as root on this machine: docker context ls, then docker context use NAME";

const infoSchema = z.object({
  ServerVersion: z.string().min(1),
  OperatingSystem: z.string(),
  OSType: z.string(),
  Architecture: z.string(),
  DefaultRuntime: z.string(),
  SecurityOptions: z.array(z.string()).nullish(),
  MemTotal: z.number(),
  MemoryLimit: z.boolean(),
});

/**
 * Checks that the selected container engine can run the lab.
 * @throws ProblemError that names an unsupported engine, or DockerError if there is no engine
 */
export async function requireSupportedEngine(variables: ProcessEnvVariables = process.env): Promise<void> {
  const { DOCKER_HOST: host } = readDockerContextVariables(variables);
  if (host && !LOCAL_ENDPOINT.test(host))
    refuse("remote", `the remote engine at ${host}`, "the lab publishes its ports on the engine's own loopback");

  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT.milliseconds);
  const query = (...args: string[]): Promise<string> =>
    new LabDockerClient(["docker"], variables).text(args, { signal }).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      return refuse("unresponsive", "the engine", `it did not respond within ${RESPONSE_TIMEOUT}`, "restart Docker");
    });
  if (/Podman Engine/.test(await query("version")))
    refuse("podman", "Podman", "the nodes depend on Docker's cgroup mounts and embedded DNS server");
  const { data: info } = infoSchema.safeParse(parseJson(await query("info", "--format", "{{json .}}")));
  if (!info) refuse("unknown", "this engine", "its `docker info` is not that of a Docker daemon");
  checkEngineInfo(info, variables.DOCKER_DEFAULT_PLATFORM);
}

function checkEngineInfo(info: z.output<typeof infoSchema>, defaultPlatform: string | undefined): void {
  const engine = `Docker ${info.ServerVersion} (${info.OperatingSystem})`;
  const hasOption = (name: string): boolean => (info.SecurityOptions ?? []).includes(`name=${name}`);
  const needsRoot = "the nodes need root's rights over mounts, cgroups and routes";
  if (info.OSType !== "linux")
    refuse("windows", `${engine} with Windows containers`, "the nodes run Linux", "switch to Linux containers");
  if (Number.parseInt(info.ServerVersion) < MIN_MAJOR_VERSION)
    refuse("old", engine, "it has no private cgroup namespaces", "upgrade to Docker 20.10 or newer");
  if (hasOption("rootless")) refuse("rootless", `rootless ${engine}`, needsRoot);
  if (hasOption("userns")) refuse("userns-remap", `${engine} with userns-remap`, needsRoot);
  if (/runsc|kata|sysbox/.test(info.DefaultRuntime))
    refuse("runtime", `${engine} with the runtime ${info.DefaultRuntime}`, needsRoot, "make runc the default runtime");
  if (!info.MemoryLimit)
    refuse("no-memory-cgroup", engine, "its kernel enforces no memory limits", "boot it with cgroup_enable=memory");
  if (info.MemTotal < MIN_MEMORY.bytes)
    refuse(
      "memory",
      engine,
      `it has ${formatBytes(info.MemTotal)} of memory, and the lab needs 4 GiB`,
      "raise the limit in Docker Desktop's Settings > Resources, or: colima stop && colima start --memory 6",
    );
  const isArm = (text: string): boolean => /arm|aarch64/.test(text);
  if (defaultPlatform && isArm(defaultPlatform) !== isArm(info.Architecture))
    refuse(
      "emulated",
      `${engine} on ${info.Architecture}, with DOCKER_DEFAULT_PLATFORM=${defaultPlatform},`,
      "emulated containers lack system calls that systemd needs",
      "unset DOCKER_DEFAULT_PLATFORM",
    );
}

function refuse(reason: string, engine: string, why: string, fix: string = USE_SUPPORTED_ENGINE): never {
  throw new ProblemError("unsupported-engine", { reason }, `${engine} cannot run the lab: ${why}.\n  Fix: ${fix}`);
}
