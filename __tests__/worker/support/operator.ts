/** Runs `gvfx lease give` as an operator would, on doubles of Consul and Nomad. */
import { hostname, userInfo } from "node:os";
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { createLeaseCommand } from "../../../scripts/worker/command";
import { parsed } from "../../command/support/parsed";
import { expectTranscript } from "../../command/support/transcript";
import { environment } from "../../jobs/support/example-environment";
import { NomadDouble } from "../../migration/cutover/support/nomad-double";
import { ConsulDouble, OWNER, TOKEN } from "./consul-double";

/** Patterns for the output that differs from run to run. */
const CHANGING = [
  [/\d+\.\d s\b/g, "‹time›"],
  [new RegExp(`${userInfo().username}@${hostname()}, since [^,]*`, "g"), "‹operator›, since ‹moment›"],
] as const;

export class Operator {
  readonly consul = new ConsulDouble();
  /** Workers that run on the legacy host without the lease. */
  unleased: string[] = [];
  /** Each call of the worker guard's double, with the owner at that moment. */
  readonly guardCalls: string[] = [];
  guardError: Error | undefined;
  env!: Environment;
  variables!: Record<string, string>;
  private readonly nomad = new NomadDouble();

  /** Starts the doubles, with legacy as the owner and Nomad's worker on standby. */
  async start(): Promise<this> {
    await this.consul.start();
    this.consul.set(OWNER, "legacy");
    this.consul.standby();
    this.env = { ...environment, nomad: { ...environment.nomad, address: await this.nomad.start() } };
    this.variables = {
      CONSUL_HTTP_TOKEN: TOKEN,
      CONSUL_HTTP_ADDR: this.consul.url,
      NOMAD_TOKEN: "operators",
      NOMAD_CACERT: "ca.pem",
    };
    return this;
  }

  async stop(): Promise<void> {
    process.exitCode = undefined;
    await Promise.all([this.consul.close(), this.nomad.stop()]);
  }

  get owner(): string | undefined {
    return this.consul.keys.get(OWNER)?.value;
  }

  async gives(...args: readonly string[]): Promise<{ readonly said: string; readonly code: unknown }> {
    const said: string[] = [];
    const say = (text: string): void => void said.push(text);
    const callGuard = (call: string): void => {
      if (this.guardError) throw this.guardError;
      this.guardCalls.push(`${call} under ${this.owner}`);
    };
    const command = createLeaseCommand(() => this.env, {
      unleased: async () => this.unleased,
      guard: () => ({
        install: async () => (callGuard("install"), []),
        remove: async () => callGuard("remove"),
      }),
      variables: this.variables,
      readFile: () => "authority",
      write: say,
      logError: say,
    });
    await parsed(new Command().addCommand(command), ["lease", "give", ...args], say);
    return { said: said.join("\n"), code: process.exitCode };
  }

  /**
   * Runs the command and compares its output with the transcript.
   * @returns the exit status
   */
  async reads(scene: string, ...args: readonly string[]): Promise<unknown> {
    const { said: written, code: status } = await this.gives(...args);
    expectTranscript("lease give", args, { written, status }, CHANGING, scene);
    return status;
  }
}
