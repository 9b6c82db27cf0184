/** Client for the Docker daemons of a lab: the operator's, and the one inside each machine. */
import { spawn } from "node:child_process";
import { quoteServerText } from "../../scripts/command/plain-text";
import { refuseInDryRun } from "../../scripts/command/write-guard";
import { DockerClient, DockerError, type DockerCallOptions } from "../../scripts/systems/docker";

/** A container's state, from `docker container inspect`. */
export interface ContainerState {
  readonly id: string;
  readonly name: string;
  readonly running: boolean;
  readonly paused: boolean;
  /** Number of times that Docker restarted the container automatically. */
  readonly restarts: number;
  readonly exitCode: number;
  readonly startedAt: string;
  /** Status of the container's Docker health check; undefined if it has none. */
  readonly health: string | undefined;
  readonly labels?: Readonly<Record<string, string>>;
  readonly networks: readonly ContainerNetwork[];
  /** The container whose network namespace this one shares, if any. */
  readonly networkOf: string | undefined;
}

export interface ContainerNetwork {
  readonly name: string;
  readonly address: string;
  readonly prefixLength: number;
  readonly gateway: string;
}

interface DockerInspectResult {
  readonly Id: string;
  readonly Name: string;
  readonly RestartCount: number;
  readonly State: {
    readonly Running: boolean;
    readonly Paused: boolean;
    readonly ExitCode: number;
    readonly StartedAt: string;
    readonly Health?: { readonly Status: string };
  };
  readonly Config?: { readonly Labels: Readonly<Record<string, string>> | null };
  readonly HostConfig: { readonly NetworkMode: string };
  readonly NetworkSettings: {
    readonly Networks: Readonly<
      Record<string, { readonly IPAddress: string; readonly IPPrefixLen: number; readonly Gateway: string }>
    >;
  };
}

export class LabDockerClient extends DockerClient {
  /** Returns a client for the Docker daemon that runs inside a container (Docker-in-Docker). */
  inside(container: string): LabDockerClient {
    return new LabDockerClient([...this.command, "exec", container, "docker"], this.variables, container);
  }

  /** Runs a Docker command and returns its non-empty output lines. */
  async lines(args: readonly string[], options: DockerCallOptions = {}): Promise<string[]> {
    return (await this.text(args, options)).split("\n").filter((line) => line !== "");
  }

  /**
   * Runs a Docker command attached to this process's standard streams, and returns its exit status. Ctrl-C ends the
   * command, not this process.
   */
  runInteractive(args: readonly string[]): Promise<number> {
    refuseInDryRun(`run docker ${args[0]}`);
    const [program, ...before] = this.command;
    const child = spawn(program, [...before, ...args], { env: this.variables, stdio: "inherit" });
    const wait = (): void => undefined;
    process.on("SIGINT", wait);
    return new Promise<number>((done, failed) => {
      child.once("error", (error) => failed(this.toSpawnError(error)));
      child.once("close", (code, signal) => done(code ?? (signal === "SIGINT" ? 130 : 1)));
    }).finally(() => process.removeListener("SIGINT", wait));
  }

  /** Runs a Docker command, streams each output line to `onLine`, and returns the exit status. */
  follow(
    args: readonly string[],
    onLine: (line: string) => void,
    { signal, input }: DockerCallOptions = {},
  ): Promise<number> {
    refuseInDryRun(`run docker ${args[0]}`);
    const [program, ...before] = this.command;
    const child = spawn(program, [...before, ...args], {
      env: this.variables,
      stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
    });
    child.stdin?.on("error", () => undefined).end(input);
    const stop = (): void => void child.kill("SIGTERM");
    signal?.addEventListener("abort", stop, { once: true });
    if (signal?.aborted) stop();
    for (const stream of [child.stdout!, child.stderr!]) {
      let rest = "";
      stream.setEncoding("utf8").on("data", (text: string) => {
        const lines = (rest + text).split("\n");
        rest = lines.pop() ?? "";
        lines.forEach((line) => onLine(line));
      });
      stream.once("end", () => rest && onLine(rest));
    }
    return new Promise<number>((done, failed) => {
      child.once("error", (error) => failed(this.toSpawnError(error)));
      child.once("close", (code) => done(code ?? 1));
    }).finally(() => signal?.removeEventListener("abort", stop));
  }

  /** Returns the state of each named container, omitting those that do not exist. */
  async inspect(names: readonly string[]): Promise<ContainerState[]> {
    if (names.length === 0) return [];
    const { output, status, stderr } = await this.call(["container", "inspect", ...names]);
    // Tolerate "No such container": the command then fails, but still prints the containers that exist.
    if (status !== 0 && !/No such container/i.test(stderr))
      throw new DockerError("failed", `docker container inspect failed: ${quoteServerText(stderr.trim())}`);
    return (JSON.parse(output || "[]") as DockerInspectResult[]).map((it) => ({
      id: it.Id,
      name: it.Name.replace(/^\//, ""),
      running: it.State.Running,
      paused: it.State.Paused,
      restarts: it.RestartCount,
      exitCode: it.State.ExitCode,
      startedAt: it.State.StartedAt,
      health: it.State.Health?.Status,
      labels: it.Config?.Labels ?? undefined,
      networks: Object.entries(it.NetworkSettings.Networks).map(([name, net]) => ({
        name,
        address: net.IPAddress,
        prefixLength: net.IPPrefixLen,
        gateway: net.Gateway,
      })),
      networkOf: /^container:(.+)$/.exec(it.HostConfig.NetworkMode)?.[1],
    }));
  }
}
