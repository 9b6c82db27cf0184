/**
 * Runs the commands of a runbook in the lab as an operator does: from the page's text, in a shell, with the page's
 * tokens.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { stripVTControlCharacters } from "node:util";
import { quoteShellWord } from "../../../contracts/shell";
import { loadEnvironment } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { readLabEndpointsAndCredentials } from "../../../lab/systems/credentials";
import { readStackOutputs } from "../../../scripts/systems/terraform/state-outputs";
import { writeSshLoginFiles } from "../../../lab/systems/ssh-login";
import { run } from "../../../scripts/systems/run";
import { readRunbook, type RunbookName, type RunbookParts } from "./runbook-parts";
import { codeBlocksIn, commandsIn, type RunbookStep } from "./runbook-text";

const LOG = ".gvfx/lab/logs/runbooks.log";
const KIT_PROMPTS = ["? Passphrase of the kit:", "? Passphrase of the new kit:", "? Repeat it:"];
const TWO_WORKERS = /two workers/i;

export interface RunOptions {
  /** Exit statuses that are expected. @default [0] */
  readonly accept?: readonly number[];
  /** Values of the page's placeholders, such as NODE_ID. */
  readonly values?: Readonly<Record<string, string>>;
  /** Node on which the command runs, over SSH. @default the operator's machine */
  readonly on?: string;
  /** Typed at Vault's prompt. */
  readonly unsealKey?: string;
  /** Typed at the prompts of `gvfx kit`. */
  readonly passphrase?: string;
}

export class Operator {
  readonly env: Environment;
  private variables: NodeJS.ProcessEnv;

  /** @param selector value of GVFX_ENV */
  constructor(readonly selector: string) {
    this.env = loadEnvironment(selector);
    const inherited = Object.entries(process.env).filter(([name]) => !/^(NOMAD|CONSUL|VAULT)_/.test(name));
    this.variables = {
      ...Object.fromEntries(inherited),
      GVFX_ENV: selector,
      SHELL: "/bin/sh",
      TERM: "dumb",
      npm_config_loglevel: "silent",
    };
  }

  /** Runs the shell block of the text, and keeps what it exports. */
  async logIn(text: string): Promise<void> {
    const [block] = codeBlocksIn(text);
    await this.source(block);
    // The lab's `open --env` also exports management tokens, which the page must have replaced.
    const named = /NOMAD_TOKEN=.* -raw ([\w-]+)/.exec(block)![1];
    expect(this.variables.NOMAD_TOKEN).toBe(readStackOutputs(this.env, "foundation")![named]!.value);
  }

  /** Runs shell commands, and keeps what they export. */
  async source(script: string): Promise<void> {
    const dump = `${script}\nnode -p 'JSON.stringify(process.env)'`;
    const unset = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));
    const { output } = await run("sh", ["-ec", dump], { env: { ...unset, ...this.variables } });
    this.variables = JSON.parse(output) as NodeJS.ProcessEnv;
  }

  read<Name extends RunbookName>(name: Name): RunbookParts<Name> {
    return readRunbook(name, this.env);
  }

  /** Reads a runbook that has its own credentials, and logs in as it says. */
  async open<Name extends RunbookName>(name: Name): Promise<RunbookParts<Name>> {
    const parts = this.read(name);
    await this.logIn((parts as { login: string }).login);
    return parts;
  }

  /** Runs every command that an instruction quotes. @returns their output */
  async follow(instruction: string, options?: RunOptions): Promise<string> {
    const commands = commandsIn(instruction);
    if (commands.length === 0) throw new Error(`there is no command in: ${instruction}`);
    return this.runAll(commands, options);
  }

  /** Runs every command of a step's actions, in order. */
  async act({ actions }: RunbookStep, options?: RunOptions): Promise<void> {
    for (const action of actions)
      for (const command of commandsIn(action))
        if (command.startsWith("eval")) await this.source(command);
        else await this.run(command, { ...options, accept: action.includes("Its plan fails") ? [1, 2] : [0] });
  }

  async runAll(commands: readonly string[], options?: RunOptions): Promise<string> {
    let output = "";
    for (const command of commands) output += await this.run(command, options);
    return output;
  }

  async run(command: string, options: RunOptions = {}): Promise<string> {
    const { status, output } = await this.execute(command, options);
    if (!(options.accept ?? [0]).includes(status)) throw new Error(`${command} exited with ${status}:\n${output}`);
    return output;
  }

  /** Repeats each read-only check until it passes. Two workers fail at once. */
  async awaitChecks(commands: readonly string[], seconds: number): Promise<string> {
    const deadline = Date.now() + seconds * 1_000;
    let passed = "";
    for (const command of commands)
      for (;;) {
        const { status, output } = await this.execute(command, {});
        if (command.endsWith("lease status")) expect(output).not.toMatch(TWO_WORKERS);
        if (status === 0) {
          passed += output;
          break;
        }
        if (Date.now() > deadline) throw new Error(`${command} still fails after ${seconds} s:\n${output}`);
        await sleep(5_000);
      }
    return passed;
  }

  /** Runs a command on a pseudo-terminal, and answers its prompts. */
  private async execute(template: string, { values = {}, on, unsealKey, passphrase }: RunOptions) {
    const typed = Object.entries(values).reduce((text, [name, value]) => text.replaceAll(name, value), template);
    const command = on ? `${sshCommandForServer(this.env, on)} ${quoteShellWord(typed)}` : typed;
    // Stands in for the operator's SSH agent and known_hosts.
    const isUp = readStackOutputs(this.env, "lab") !== undefined;
    const login = isUp
      ? writeSshLoginFiles(this.env, this.env.lab!, readLabEndpointsAndCredentials(this.env))
          .map(quoteShellWord)
          .join(" ")
      : "";
    const line = `ssh() { command ssh -o ConnectTimeout=10 ${login} "$@"; }; stty cols 200; ${command}`;
    const began = Date.now();
    const child = spawn("script", ["-qec", line, "/dev/null"], { env: this.variables });
    let raw = "";
    let answered = 0;
    const prompts = new Set<string>();
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      raw += text;
      const unread = stripVTControlCharacters(raw.slice(answered));
      // A prompt is drawn again while it is answered.
      const prompt = KIT_PROMPTS.find((text) => unread.includes(text) && !prompts.has(text));
      const answer = prompt ? (passphrase ?? "") : answerTo(unread, unsealKey);
      if (prompt) prompts.add(prompt);
      if (answer === undefined) return;
      answered = raw.length;
      child.stdin.write(`${answer}\n`);
    });
    const [status] = (await once(child, "close")) as [number];
    const output = stripVTControlCharacters(raw).replaceAll("\r", "");
    process.stderr.write(`  $ ${command}  (exit ${status}, ${Math.round((Date.now() - began) / 1_000)} s)\n`);
    mkdirSync(dirname(LOG), { recursive: true });
    appendFileSync(LOG, `$ ${command}\n${output}\n`, { mode: 0o600 });
    return { status, output };
  }
}

/** Returns the command that logs in to one of the lab's Nomad servers. */
export function sshCommandForServer(env: Environment, name: string): string {
  const { ssh, tailnetAddress } = [...env.nodes, env.witness].find((server) => server.name === name)!;
  return `ssh -p ${ssh.port} ${ssh.user}@${ssh.host ?? tailnetAddress}`;
}

/** Confirms deploys, and declines any other question. */
function answerTo(output: string, unsealKey = ""): string | undefined {
  if (/Deploy \S+\? \[y\/N\] $/.test(output)) return "y";
  if (output.endsWith("[y/N] ")) return "n";
  if (output.endsWith("(will be hidden): ")) return unsealKey;
  if (output.endsWith("Enter a value: ")) return "yes";
  return /type the stack's name \((\S+)\): $/.exec(output)?.[1];
}
