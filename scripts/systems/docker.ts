/**
 * Client for the Docker daemon. It runs the `docker` CLI, so the operator's contexts, DOCKER_HOST and Docker Desktop
 * all apply.
 */
import { spawn } from "node:child_process";
import { refuseInDryRun } from "../command/write-guard";
import { quoteServerText } from "../command/plain-text";

/** Why a Docker command failed. */
type DockerFailureReason =
  "no-program" | "not-running" | "permission" | "no-container" | "no-image" | "not-frozen" | "interrupted" | "failed";

/** Docker reports these failures only as text. */
const FAILURE_PATTERNS: readonly (readonly [RegExp, DockerFailureReason])[] = [
  [/No such container|is not running|no such object|marked for removal/i, "no-container"],
  [/No such image|Unable to find image|image not known/i, "no-image"],
  [/unable to freeze/, "not-frozen"],
];

/** Returns why a Docker command failed, given its error output. */
export function classifyDockerFailure(output: string): DockerFailureReason {
  return FAILURE_PATTERNS.find(([pattern]) => pattern.test(output))?.[1] ?? "failed";
}

export class DockerError extends Error {
  constructor(
    readonly reason: DockerFailureReason,
    message: string,
    /** The exit code of the Docker command, which `run` and `exec` take from the container. */
    readonly status?: number,
  ) {
    super(message);
    this.name = "DockerError";
  }
}

export interface DockerCommandResult {
  readonly status: number;
  readonly output: string;
  readonly stderr: string;
}

export interface DockerCallOptions {
  /** Terminates the Docker command when aborted. */
  readonly signal?: AbortSignal;
  /** Written to standard input. @default none */
  readonly input?: string;
}

export class DockerClient {
  /**
   * @param command the executable, and arguments that precede those of every call
   * @param within the container that this daemon runs in; undefined for the operator's daemon
   */
  constructor(
    protected readonly command: readonly [string, ...string[]] = ["docker"],
    protected readonly variables: Readonly<Record<string, string | undefined>> = process.env,
    private readonly within?: string,
  ) {}

  /**
   * Runs a Docker command and returns its result, whatever the exit status.
   * @throws DockerError when the CLI is missing or the daemon does not respond
   */
  async call(args: readonly string[], { signal, input }: DockerCallOptions = {}): Promise<DockerCommandResult> {
    refuseInDryRun(`run docker ${args[0]}`);
    const [program, ...before] = this.command;
    const child = spawn(program, [...before, ...args], {
      env: this.variables,
      stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
      signal,
    });
    let output = "";
    let stderr = "";
    child.stdout!.setEncoding("utf8").on("data", (text: string) => (output += text));
    child.stderr!.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    // Ignore write errors: the command may exit before reading all input, and its exit status reports any failure.
    child.stdin?.on("error", () => undefined).end(input);
    const status = await new Promise<number>((done, failed) => {
      child.once("error", (error) => failed(this.toSpawnError(error)));
      child.once("close", (code) => done(code ?? 1));
    });
    const reason = status === 0 ? undefined : classifyFailure(stderr);
    if (reason) throw new DockerError(reason, explainDaemonFailure(reason, stderr, this.within));
    return { status, output, stderr };
  }

  /**
   * Runs a Docker command and returns its standard output.
   * @throws DockerError with Docker's message, when the command fails
   */
  async text(args: readonly string[], options: DockerCallOptions = {}): Promise<string> {
    const { status, output, stderr } = await this.call(args, options);
    if (status === 0) return output;
    const detail = stderr.trim() || output.trim() || `status ${status}`;
    throw new DockerError(
      classifyDockerFailure(detail),
      `docker ${args.slice(0, 4).join(" ")} failed: ${quoteServerText(detail)}`,
      status,
    );
  }

  protected toSpawnError(error: Error & { readonly code?: string }): DockerError {
    if (error.code === "ABORT_ERR") return new DockerError("interrupted", "interrupted during a Docker command");
    if (error.code === "ENOENT")
      return new DockerError(
        "no-program",
        `the program ${this.command[0]} is not on PATH, and this command needs it; install Docker Desktop, or Docker Engine and its CLI`,
      );
    return new DockerError("failed", `${this.command[0]} could not be started: ${error.message}`);
  }
}

function classifyFailure(stderr: string): "permission" | "not-running" | undefined {
  if (/permission denied while trying to connect|connect: permission denied/i.test(stderr)) return "permission";
  if (
    /Cannot connect to the Docker daemon|failed to connect to the docker API|error during connect|context deadline exceeded|docker daemon is not running/i.test(
      stderr,
    )
  )
    return "not-running";
  return undefined;
}

function explainDaemonFailure(
  reason: "permission" | "not-running",
  stderr: string,
  within: string | undefined,
): string {
  const detail = `Docker reported: ${quoteServerText(stderr.trim().split("\n")[0])}`;
  if (within)
    return `the Docker daemon inside ${within} is not responding, so its tasks cannot be listed; see its log: docker exec ${within} journalctl -u docker -n 50.\n${detail}`;
  const fix = {
    permission:
      "This user may not use the Docker socket. On Linux: sudo usermod -aG docker $USER, then log in again; " +
      "for rootless Docker: set DOCKER_HOST=unix://$XDG_RUNTIME_DIR/docker.sock",
    "not-running":
      "Start Docker Desktop, or on Linux: sudo systemctl start docker. If it is running, check which daemon this shell uses: docker context ls, and the variable DOCKER_HOST",
  }[reason];
  return `the Docker daemon is not responding, and this command needs it. ${fix}.\n${detail}`;
}
