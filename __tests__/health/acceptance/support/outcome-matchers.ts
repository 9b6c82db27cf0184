/** Captures the output of a real acceptance command that runs against doubles. */
import type { Command } from "commander";
import { parsed } from "../../../command/support/parsed";
import type { Said } from "../../../command/support/transcript";
import type { Environment } from "../../../../environments/schema";
import type { AcceptanceDependencies } from "../../../../scripts/health/acceptance/action";
import { environment } from "../../../jobs/support/example-environment";

export async function saidBy<Given extends AcceptanceDependencies>(
  commands: (env: () => Environment, io?: Given) => Command[],
  [name, ...args]: readonly [string, ...string[]],
  io: NoInfer<Given>,
  env: Environment = environment,
): Promise<Said> {
  const [written, errorOutput]: [string[], string[]] = [[], []];
  const command = commands(() => env, {
    variables: {},
    write: (text) => void written.push(text),
    logError: (text) => void errorOutput.push(text),
    save: () => "report.html",
    now: () => new Date("2026-01-01T12:00:00.000Z"),
    ...io,
  }).find((it) => it.name() === name)!;
  process.exitCode = undefined;
  try {
    await parsed(command, args, (text) => void errorOutput.push(text));
    return { written: written.join("\n"), errorOutput: errorOutput.join("\n"), status: process.exitCode };
  } finally {
    process.exitCode = undefined;
  }
}
