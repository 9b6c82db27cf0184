/** Runs `gvfx logs` in this process, and collects its output. */
import { logsAndExecCommands, type LogsAndExecDependencies } from "../../../../scripts/health/logs-and-exec/command";
import { parsed } from "../../../command/support/parsed";
import { environment } from "../../../jobs/support/example-environment";

export interface LogsResult {
  readonly lines: readonly string[];
  /** The lines without their prefixes. */
  readonly texts: readonly string[];
  readonly notes: readonly string[];
  readonly status: number;
}

export async function runLogs(args: readonly string[], dependencies: LogsAndExecDependencies): Promise<LogsResult> {
  const [lines, notes]: string[][] = [[], []];
  const logError = (text: string): void => void notes.push(text);
  const [logs] = logsAndExecCommands(() => environment, {
    write: (text) => void lines.push(text),
    logError,
    ...dependencies,
  });
  await parsed(logs, args, logError);
  const status = Number(process.exitCode ?? 0);
  process.exitCode = undefined;
  return { lines, texts: lines.map((line) => line.replace(/^.*? \| /, "")), notes, status };
}
