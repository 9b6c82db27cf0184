/** The wrapper shared by all acceptance commands: it saves and prints the report, and sets the exit status. */
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT_CODE } from "../../command/exit-codes";
import { DOCTOR_EXIT_CODE_BY_VERDICT } from "../doctor/report";
import { formatAcceptanceResult, writeAcceptanceReport } from "./report";
import { overallVerdict, type AcceptanceResult } from "./result";

export interface AcceptanceDependencies extends CommandIo {
  /** Writes the report and returns the HTML page's path. @default writes below .gvfx */
  readonly save?: (result: AcceptanceResult) => string;
}

export type AcceptanceFindings = Pick<AcceptanceResult, "checks"> &
  Partial<Pick<AcceptanceResult, "figures" | "lanes">>;

/** Returns a factory that turns a command's name and check function into its Commander action. */
export function createAcceptanceTestActionFactory(environment: () => Environment, io: AcceptanceDependencies = {}) {
  const { save = writeAcceptanceReport } = io;
  const run = createCommandActionFactory(environment, io, { interrupt: {} });
  return <Flags>(name: string, work: (task: CommandContext, flags: Flags) => Promise<AcceptanceFindings>) =>
    run(async (task, flags: Flags) => {
      const { env, now, printResult, signal } = task;
      const createdAt = now().toISOString();
      const { checks, figures = [], lanes = [] } = await work(task, flags);
      const verdict = overallVerdict(checks);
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
      printResult({ ...result, report }, () => `${formatAcceptanceResult(result)}\nReport: ${report}`);
      return signal.aborted ? EXIT_CODE.interrupted : DOCTOR_EXIT_CODE_BY_VERDICT[verdict];
    });
}
