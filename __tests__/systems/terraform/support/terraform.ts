/** Runs the real Terraform, where there is one, in throw-away folders. */
import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

export const hasTerraform = spawnSync("terraform", ["version"], { stdio: "ignore" }).status === 0;

/**
 * Like `describe`, but skipped if something is missing. Also prints the reason, because Jest prints nothing for a fully
 * skipped file.
 */
export function describeUnless(missing: string | undefined, title: string, body: () => void): void {
  if (missing === undefined) return describe(title, body);
  process.stderr.write(`skipped: ${title} (${missing})\n`);
  describe.skip(`${title} (skipped: ${missing})`, body);
}

/** Returns why Terraform cannot run with these providers, such as "hashicorp/tls"; undefined if it can. */
export function findMissingProviders(...sources: string[]): string | undefined {
  if (!hasTerraform) return "terraform is not on PATH";
  const folder = new TerraformFolder();
  const providers = Object.fromEntries(sources.map((source) => [source.split("/")[1], { source }]));
  folder.write("main.tf.json", { terraform: { required_providers: providers } });
  const { status } = spawnSync("terraform", [`-chdir=${folder.path}`, "init", "-input=false"], {
    env: { ...process.env, CHECKPOINT_DISABLE: "1" },
    timeout: 60_000,
  });
  folder.remove();
  return status === 0 ? undefined : "terraform finds no providers";
}

export interface TerraformResult {
  readonly status: number | null;
  readonly stdout: string;
  /** Terraform's output, including warnings and errors. */
  readonly output: string;
}

export class TerraformFolder {
  readonly path = mkdtempSync(join(tmpdir(), "gvfx-terraform-"));

  /** Writes a configuration file. */
  write(file: string, content: unknown): void {
    const path = join(this.path, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, JSON.stringify(content));
  }

  /** Runs Terraform asynchronously, so that a double in this process can respond meanwhile. */
  run(...args: string[]): Promise<TerraformResult> {
    return new Promise((resolve) => {
      const child = spawn("terraform", [`-chdir=${this.path}`, ...args, "-no-color"], {
        env: { ...process.env, TF_IN_AUTOMATION: "1", CHECKPOINT_DISABLE: "1" },
      });
      let stdout = "";
      let output = "";
      child.stdout.on("data", (chunk) => {
        stdout += chunk;
        output += chunk;
      });
      child.stderr.on("data", (chunk) => (output += chunk));
      child.on("close", (status) => resolve({ status, stdout, output }));
    });
  }

  /** Values of all outputs. */
  async outputs(): Promise<Record<string, unknown>> {
    const { status, stdout, output } = await this.run("output", "-json");
    if (status !== 0) throw new Error(output);
    return Object.fromEntries(
      Object.entries(JSON.parse(stdout) as Record<string, { value: unknown }>).map(([name, { value }]) => [
        name,
        value,
      ]),
    );
  }

  /** Returns the attributes of the resource whose address starts with `address`. */
  async resource(address: string): Promise<Record<string, unknown>> {
    const { stdout, output } = await this.run("show", "-json");
    const { values } = JSON.parse(stdout) as {
      values: { root_module: { resources: { address: string; values: Record<string, unknown> }[] } };
    };
    const found = values.root_module.resources.find((resource) => resource.address.startsWith(address));
    if (!found) throw new Error(`no ${address} in ${output}`);
    return found.values;
  }

  /** Deletes the state. Providers stay installed. */
  discardState(): void {
    for (const file of ["terraform.tfstate", "terraform.tfstate.backup"])
      rmSync(join(this.path, file), { force: true });
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
