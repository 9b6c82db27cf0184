/** The input and output of a command. */
import { readText } from "../../contracts/text-file";
import { formatJson } from "./json";
import { splitLongLinesBySentence, writeColoured, writeData, writeStderr, writeStdout } from "./output";
import { silentProgress, createTerminalProgress, type ProgressReporter } from "./progress";

/** Environment variables. */
export type ProcessEnvVariables = Readonly<Record<string, string | undefined>>;

/** A command's inputs and outputs, which tests can replace. */
export interface CommandIo {
  /** Environment variables. @default process.env */
  readonly variables?: ProcessEnvVariables;
  /** Writes the command's result. @default standard output */
  readonly write?: (text: string) => void;
  /** Writes errors, warnings and progress messages. @default standard error */
  readonly logError?: (text: string) => void;
  /** Displays the progress of long steps. @default a bar on standard error */
  readonly progress?: ProgressReporter;
  readonly readFile?: (path: string) => string;
  readonly now?: () => Date;
}

export interface ResolvedCommandIo extends Required<CommandIo> {
  readonly json: boolean;
  /** Writes a line of another program's log, with its colours. */
  readonly writeLog: (line: string) => void;
  /** Writes data that a pipe must receive unchanged, such as shell exports. */
  readonly writeData: (text: string) => void;
  /** Logs a line of progress, except with --json. */
  readonly say: (line: string) => void;
  /** Prints `document` with --json, otherwise `text`. */
  readonly printResult: (document: unknown, text: string | (() => string)) => void;
}

export function applyCommandIoDefaults(io: CommandIo, json: boolean): ResolvedCommandIo {
  const { variables = process.env, write = writeStdout, readFile = readText, now = () => new Date() } = io;
  const logError = (text: string): void => (io.logError ?? writeStderr)(splitLongLinesBySentence(text));
  return {
    variables,
    readFile,
    write,
    writeLog: io.write ?? ((line) => writeColoured(line)),
    writeData: io.write ?? writeData,
    logError,
    now,
    json,
    progress: io.progress ?? (json ? silentProgress : createTerminalProgress()),
    say: json ? () => undefined : logError,
    printResult: (document, text) => write(json ? formatJson(document) : typeof text === "string" ? text : text()),
  };
}
