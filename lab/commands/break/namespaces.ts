/** Runs scripts in a container's network namespace from a sidecar container, because most images lack iptables. */
import { DockerError } from "../../../scripts/systems/docker";
import { type ContainerNetwork, type LabDockerClient } from "../../systems/docker";
import { NETEM_MISSING_EXIT_CODE } from "./network";

export interface NetworkNamespaceRunnerProps {
  readonly engine: LabDockerClient;
  /** Name of the lab's network. */
  readonly network: string;
  /** Image that provides iptables, ip and tc. The lab uses its node image. */
  readonly toolImage: string;
}

export class NetworkNamespaceRunner {
  constructor(private readonly props: NetworkNamespaceRunnerProps) {}

  /**
   * Runs a script in a container's network namespace.
   * @param script builds the script from the container's address in the lab's network
   * @throws DockerError when the container is not running, or the script fails
   */
  async run(container: string, script: (network: ContainerNetwork) => string): Promise<void> {
    const { engine, toolImage } = this.props;
    const text = script(await this.networkOf(container));
    try {
      await engine.text([
        "run",
        "--rm",
        "--pull",
        "never",
        "--network",
        `container:${container}`,
        "--cap-add",
        "NET_ADMIN",
        "--entrypoint",
        "sh",
        toolImage,
        "-c",
        text,
      ]);
    } catch (error) {
      if (!(error instanceof DockerError)) throw error;
      if (error.status === NETEM_MISSING_EXIT_CODE)
        throw new DockerError(
          "failed",
          "the Docker host's kernel cannot delay packets (it has no sch_netem), and nothing was changed. " +
            "On Linux: sudo modprobe sch_netem, where the distribution has it. " +
            "Otherwise use the pause or partition fault instead",
        );
      if (error.reason === "no-image")
        throw new DockerError(
          "failed",
          `the image ${toolImage}, which provides iptables and tc for network faults, is not in the Docker daemon; build it with: node lab/commands/images.mjs node`,
        );
      throw new DockerError(error.reason, `${container}: ${error.message.replace(/^docker run.*? failed: /s, "")}`);
    }
  }

  private async networkOf(container: string): Promise<ContainerNetwork> {
    const [state] = await this.props.engine.inspect([container]);
    if (!state)
      throw new DockerError(
        "no-container",
        `there is no container ${container}: the lab is not up; start it with: npm run lab`,
      );
    if (!state.running)
      throw new DockerError(
        "no-container",
        `${container} is not running, so it has no network to change; start it first, by healing it or with: docker start ${container}`,
      );
    if (state.networkOf) return this.networkOf(state.networkOf);
    const network = state.networks.find(({ name }) => name === this.props.network);
    if (!network?.address)
      throw new DockerError(
        "failed",
        `${container} is not in the network ${this.props.network}; recreate the lab with: npm run gvfx -- lab down && npm run lab`,
      );
    return network;
  }
}
