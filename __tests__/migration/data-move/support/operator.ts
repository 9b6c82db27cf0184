/** Runs `gvfx data move` as an operator would, on the in-memory clients. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command } from "commander";
import { isEnvFlagEnabled, POSTGRES_STORAGE_FLAGS } from "../../../../contracts/app-store";
import { Duration } from "../../../../contracts/units";
import { silentProgress } from "../../../../scripts/command/progress";
import { createDataMoveCommands } from "../../../../migration/data-move/command";
import type { DataMoveStatusSummary } from "../../../../migration/data-move/status";
import { parsed } from "../../../command/support/parsed";
import { expectTranscript } from "../../../command/support/transcript";
import { environment as production } from "../../../jobs/support/example-environment";
import type { Plant } from "./run-move";
import { ACCEPTED_DIFFERENCES, ClientsDouble, NEW_URL } from "./clients-double";

export const environment = {
  ...production,
  legacy: { ...production.legacy, acceptedDifferences: ACCEPTED_DIFFERENCES },
  dataMove: { ...production.dataMove, convexUrl: NEW_URL, ordersWithin: Duration.seconds(10) },
};

/** Returns an environment in which the platform's app has the same switches as the legacy host. */
function alike({ state, processVariables }: ClientsDouble): typeof environment {
  const texts = Object.values(state.files).join("\n");
  const switches = Object.fromEntries(
    Object.values(POSTGRES_STORAGE_FLAGS).map((key) => {
      const [, value] = new RegExp(`^${key}=(.*)$`, "m").exec(texts) ?? [];
      return [key, String(isEnvFlagEnabled(value) || isEnvFlagEnabled(processVariables[key]))];
    }),
  );
  const { api, worker } = environment.tuning;
  const tuning = { ...environment.tuning, api: { ...api, ...switches }, worker: { ...worker, ...switches } };
  return { ...environment, tuning };
}

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
  process.exitCode = undefined;
});

export interface Reported {
  readonly code: number | undefined;
  readonly out: string;
  readonly said: string;
}

export class Operator {
  /** The folder in which this operator's machine stores its moves. */
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-move-"));
  /** The value of `acceptMixedNumbers` each time the clients were opened. */
  readonly accepted: boolean[] = [];

  constructor(readonly clients = new ClientsDouble()) {
    folders.push(this.folder);
  }

  /** @param args what follows `gvfx data` */
  async types(...args: readonly string[]): Promise<Reported> {
    const [out, said]: string[][] = [[], []];
    const program = new Command("data").exitOverride();
    for (const command of createDataMoveCommands(() => alike(this.clients), {
      variables: {},
      write: (text) => out.push(text),
      logError: (text) => said.push(text),
      progress: silentProgress,
      clients: async (_, { acceptMixedNumbers }) => {
        this.accepted.push(acceptMixedNumbers);
        return this.clients;
      },
      folder: () => this.folder,
      now: () => this.clients.clock.now(),
    }))
      program.addCommand(command);
    process.exitCode = undefined;
    await parsed(program, args, (text) => void said.push(text));
    return { code: process.exitCode as number | undefined, out: out.join("\n"), said: said.join("\n") };
  }

  /** Returns the state of the latest move. */
  async state(): Promise<DataMoveStatusSummary["state"]> {
    return (JSON.parse((await this.types("move", "status", "--json")).out) as DataMoveStatusSummary).state;
  }

  /**
   * Runs the command and compares its output with the transcript.
   * @param scene "" for a successful run; other scenes show only the last steps
   */
  async reads(scene: string, name: string, ...args: readonly string[]): Promise<Reported> {
    const result = await this.types(...name.split(" "), ...args);
    const { out: written, said: errorOutput, code: status } = result;
    const steps = [
      [/^2> Data move [^]*\n(?=2> \d+\/\d+ )/gm, "2> …\n"],
      [/(^2> undo: .*\n)+(?=2> undo: )/gm, "2> …\n"],
      [/(^ {2}(done|undone|BEGUN) .*\n)+/gm, "  …\n"],
    ] as const;
    expectTranscript(
      `data ${name}`,
      args,
      { written, errorOutput, status },
      [[this.folder, "‹folder›"], ...(scene === "" ? [] : steps)],
      scene,
    );
    return result;
  }
}

/** Returns an operator who has completed a successful move. */
export async function moved(clients = new ClientsDouble()): Promise<Operator> {
  const operator = new Operator(clients);
  expect((await operator.types("move")).code).toBe(0);
  return operator;
}

/** Runs a move that must stop, and compares the step and the output with the named transcript scene. */
export async function stops(
  scene: string,
  plant: Plant,
  clients = new ClientsDouble(),
  ...flags: readonly string[]
): Promise<ClientsDouble> {
  plant(clients);
  await new Operator(clients).reads(scene, "move", ...flags);
  return clients;
}
