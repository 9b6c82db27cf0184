/** What every acceptance command does with its checks: report, exit status. */
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT } from "../../command/exit-codes";
import { EXIT_CODES } from "../doctor/report";
import { textAcceptance, writeAcceptance } from "./report";
import { verdictOf, type AcceptanceResult } from "./result";

export interface AcceptanceDependencies extends CommandIo {
  /** Writes the report. @returns the page's path. @default below .gvfx */
  readonly save?: (result: AcceptanceResult) => string;
}

export type Performed = Pick<AcceptanceResult, "checks"> & Partial<Pick<AcceptanceResult, "figures" | "lanes">>;

/** @returns what makes the action of a command of that name of what performs its checks */
export function performer(environment: () => Environment, io: AcceptanceDependencies = {}) {
  const { save = writeAcceptance } = io;
  const run = createActionFactory(environment, io, { interrupt: {} });
  return <Flags>(name: string, work: (task: CommandContext, flags: Flags) => Promise<Performed>) =>
    run(async (task, flags: Flags) => {
      const { env, now, printResult, signal } = task;
      const createdAt = now().toISOString();
      const { checks, figures = [], lanes = [] } = await work(task, flags);
      const verdict = verdictOf(checks);
      const result: AcceptanceResult = {
        version: 1,
        name,
        environment: env.name,
        createdAt,
        verdict,
        checks,
        figures,
        lanes,
      };
      const report = save(result);
      printResult({ ...result, report }, () => `${textAcceptance(result)}\nReport: ${report}`);
      return signal.aborted ? EXIT.interrupted : EXIT_CODES[verdict];
    });
}
