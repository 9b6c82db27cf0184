/**
 * Runs command lines (JSON, the first argument) with doubles for the network and for starting programs, and writes the
 * outcomes to a file. It is a process of its own, so that the doubles are never removed while a command is still
 * running.
 */
import childProcess from "node:child_process";
import dgram from "node:dgram";
import dns from "node:dns";
import { writeFileSync } from "node:fs";
import net from "node:net";
import { loadEnvironment } from "../../../environments/load";
import { createProgram } from "../../../scripts/registry";

export interface Outcome {
  /** Connections and programs that the doubles refused. */
  readonly attempts: readonly string[];
  /** Id of the problem that ended the command. */
  readonly problem?: string;
}

let attempts: string[] = [];
let onAttempt = (): void => undefined;

function replace(target: object, ...names: string[]): void {
  for (const name of names)
    Reflect.set(target, name, (first: unknown) => {
      attempts.push(`${name} ${JSON.stringify(first, ["host", "args"])}`);
      onAttempt();
      throw new Error(`the double refuses ${name}`);
    });
}

function problemOf(error: unknown): string | undefined {
  return error instanceof Error ? ((error as { id?: string }).id ?? problemOf(error.cause)) : undefined;
}

async function main(lines: readonly string[], output: string): Promise<void> {
  replace(net.Socket.prototype, "connect");
  replace(dgram, "createSocket");
  replace(dns, "lookup");
  replace(dns.promises, "lookup");
  replace(globalThis, "fetch");
  replace(childProcess.ChildProcess.prototype, "spawn");
  replace(childProcess, "spawnSync", "execSync", "execFileSync");

  const environment = loadEnvironment(process.env.GVFX_ENV);
  const outcomes: Record<string, Outcome> = {};
  for (const line of lines) {
    attempts = [];
    const error = await new Promise((resolve) => {
      // An unguarded command may retry for minutes.
      onAttempt = () => resolve(undefined);
      createProgram(() => environment)
        .parseAsync(line.split(" "), { from: "user" })
        .then(resolve, resolve);
    });
    outcomes[line] = { attempts, problem: problemOf(error) };
  }
  writeFileSync(output, JSON.stringify(outcomes));
  process.exit(0);
}

void main(JSON.parse(process.argv[2]) as string[], process.argv[3]);
