/** Checks that this machine can run the lab, before anything is built. */
import { createServer } from "node:net";
import { containerName } from "../constructs/names";
import type { Environment } from "../../environments/schema";
import { LabDockerClient } from "../systems/docker";
import { readStackOutputs } from "../../scripts/systems/terraform/state-outputs";
import { run } from "../../scripts/systems/run";
import { terraformBinary } from "../../scripts/systems/terraform/binary";
import { requireSupportedEngine } from "./docker-engine";
import type { Lab } from "../environments/schema";

/** Checks for Docker, Terraform and ssh, for a conflicting lab, and for busy ports. @throws Error that lists every problem found */
export async function checkLabPrerequisites(env: Environment, lab: Lab): Promise<void> {
  const findRunError = async (program: string, ...args: string[]): Promise<string | undefined> =>
    run(program, args).then(
      () => undefined,
      (error: Error) => error.message,
    );
  const engine = new LabDockerClient();
  const [docker, terraform, ssh] = await Promise.all([
    requireSupportedEngine().then(
      () => undefined,
      (error: Error) => error.message,
    ),
    findRunError(terraformBinary(), "version"),
    findRunError("ssh", "-V"),
  ]);
  const foreign =
    docker || readStackOutputs(env, "lab")
      ? []
      : await engine.lines(["ps", "--all", "--filter", `name=^${containerName("")}`, "--format", "{{.Names}}"]);
  const other = docker ? undefined : await findConflictingSubnet(engine, lab);
  const busy = docker || foreign.length > 0 ? [] : await findBusyPorts(engine, lab);
  const missing = [
    ...busy.map(
      (port) =>
        `port ${port} on 127.0.0.1 is in use by another program. Fix: stop it (lsof -i :${port} names it), or change lab.published in lab/environments/lab.ts`,
    ),
    ...(other
      ? [
          `a lab exists on another network (${other}, not ${lab.network.subnet}), created without a tailnet or by another version; remove it first: npm run gvfx -- lab down`,
        ]
      : []),
    ...(docker ? [`Docker: ${docker}`] : []),
    ...(terraform ? [`Terraform 1.11 or newer, which deploys the stacks: ${terraform}`] : []),
    ...(ssh ? [`the OpenSSH client, for access to the nodes: ${ssh}`] : []),
    ...(foreign.length > 0
      ? [
          `a lab exists, but this folder has no state of it (${foreign.join(", ")}). ` +
            `It belongs to another checkout, or was interrupted in its first minute. ` +
            `Use it from its own checkout, or remove it: npm run gvfx -- lab down`,
        ]
      : []),
  ];
  if (missing.length > 0)
    throw new Error(`the lab cannot start, nothing was changed:\n${missing.map((line) => `  ${line}`).join("\n")}`);
}

/** Returns the subnet of an existing lab network if it differs from the environment's. */
async function findConflictingSubnet(engine: LabDockerClient, { network }: Lab): Promise<string | undefined> {
  const subnet = "{{(index .IPAM.Config 0).Subnet}}";
  const { status, output } = await engine.call(["network", "inspect", "--format", subnet, network.name]);
  return status === 0 && output.trim() !== network.subnet ? output.trim() : undefined;
}

/** Returns the host ports that the lab needs to publish, but that another program already uses. */
export async function findBusyPorts(
  engine: Pick<LabDockerClient, "lines">,
  { published }: Pick<Lab, "published">,
): Promise<number[]> {
  const own = (await engine.lines(["ps", "--filter", `name=^${containerName("")}`, "--format", "{{.Ports}}"])).join();
  // Docker prints consecutive ports as a range.
  const ranges = [...own.matchAll(/:(\d+)(?:-(\d+))?->/g)].map(([, first, last = first]) => [+first, +last]);
  const ports = published
    .map(({ on }) => on)
    .filter((on) => !ranges.some(([first, last]) => first <= on && on <= last));
  const isBusy = await Promise.all(ports.map(isPortInUse));
  return ports.filter((_, index) => isBusy[index]);
}

function isPortInUse(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
      .once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "EADDRINUSE"))
      .listen(port, "127.0.0.1", () => server.close(() => resolve(false)));
  });
}
