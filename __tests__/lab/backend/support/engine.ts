/** Runs the lab's images on a Docker network that is private to the test. */
import { execFile, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";

const execute = promisify(execFile);

/** Images that are built elsewhere and must already exist. */
const CONVEX = "gvfx-lab/convex:lab";
const BASE = "oven/bun:1-debian";
export const POSTGRES = "postgres:17-bookworm";

/** Returns the reason why the images cannot run here, or undefined if they can. */
export function imagesMissing(): string | undefined {
  if (spawnSync("docker", ["info"], { stdio: "ignore", timeout: 20_000 }).status !== 0)
    return "no Docker engine answers";
  const absent = [BASE, CONVEX, POSTGRES].filter(
    (image) => spawnSync("docker", ["image", "inspect", image], { stdio: "ignore" }).status !== 0,
  );
  return absent.length > 0
    ? `images that are not in the engine: ${absent.join(", ")}; build those of the lab with: node lab/commands/images.mjs`
    : undefined;
}

export async function docker(...args: string[]): Promise<string> {
  const { stdout, stderr } = await execute("docker", args, { maxBuffer: 16 * 2 ** 20 });
  return (stdout + stderr).trim();
}

/** Builds an image of the lab; `variant` gives it another tag and build arguments. */
export async function buildLabImage(
  name: string,
  variant: { readonly tag: string; readonly buildArgs: Record<string, string> } = { tag: "lab", buildArgs: {} },
): Promise<string> {
  const buildArgs = Object.entries(variant.buildArgs).flatMap(([key, value]) => ["--build-arg", `${key}=${value}`]);
  await execute(process.execPath, ["lab/commands/images.mjs", "--tag", variant.tag, ...buildArgs, name]);
  return `gvfx-lab/${name}:${variant.tag}`;
}

export class Engine {
  private readonly id = `gvfx-doubles-${randomBytes(3).toString("hex")}`;
  private readonly started: string[] = [];

  async open(): Promise<void> {
    await docker("network", "create", this.id);
  }

  async close(): Promise<void> {
    if (this.started.length > 0) await docker("rm", "--force", "--volumes", ...this.started);
    await docker("network", "rm", this.id);
  }

  exec(name: string, ...command: string[]): Promise<string> {
    return docker("exec", `${this.id}-${name}`, ...command);
  }

  /**
   * Starts a container that other containers reach by its name.
   * @param port published on a free loopback port
   */
  async start(
    name: string,
    image: string,
    {
      env = {},
      port,
      command = [],
    }: { readonly env?: Record<string, string>; readonly port?: number; readonly command?: readonly string[] } = {},
  ): Promise<string> {
    const container = `${this.id}-${name}`;
    this.started.push(container);
    const publish = port === undefined ? [] : ["--publish", `127.0.0.1:0:${port}`];
    await docker(
      "run",
      "--detach",
      "--init",
      "--name",
      container,
      "--network",
      this.id,
      "--network-alias",
      name,
      ...publish,
      ...Object.entries(env).flatMap(([key, value]) => ["--env", `${key}=${value}`]),
      image,
      ...command,
    );
    return port === undefined ? "" : `http://${(await docker("port", container, String(port))).split("\n")[0]}`;
  }

  kill(name: string, signal: "SIGKILL" | "SIGTERM"): Promise<string> {
    return docker("kill", "--signal", signal, `${this.id}-${name}`);
  }

  logs(name: string): Promise<string> {
    return docker("logs", `${this.id}-${name}`);
  }

  /** Waits until a container exits, and returns its exit code. */
  async exitCode(name: string): Promise<number> {
    return Number(await docker("wait", `${this.id}-${name}`));
  }
}
