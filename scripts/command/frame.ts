/**
 * The frame around every command: environment and its door, output, `--json`, progress, interrupts, errors and the exit
 * status. A command is its handler.
 */
import type { Command } from "commander";
import { readText } from "../../contracts/text-file";
import type { Environment } from "../../environments/schema";
import { told } from "../../environments/errors";
import type { Variables } from "../systems/credentials";
import type { Door } from "../systems/door";
import { doorTo } from "../systems/doors";
import { checkEnvironment } from "./example-guard";
import { Interrupted, interruptible } from "./interrupt";
import { sentenceALine, toErrors, toOutput } from "./output";
import { silentProgress, terminalProgress, type Progress } from "./progress";
import { STATUS, statusOfFailure } from "./status";

/** What a command takes from the world around it; tests give their own. */
export interface Surroundings {
  /** @default those of the process */
  readonly variables?: Variables;
  /** The answer. @default standard output */
  readonly write?: (text: string) => void;
  /** What is done meanwhile, and why something could not be. @default standard error */
  readonly complain?: (text: string) => void;
  /** @default a bar on standard error */
  readonly progress?: Progress;
  readonly readFile?: (path: string) => string;
  readonly now?: () => Date;
}

/** What a handler works with. Environment and door are opened when they are first used. */
export interface Task extends Required<Surroundings> {
  readonly env: Environment;
  readonly door: Door;
  readonly json: boolean;
  /** One line of what is done; nothing with --json. */
  readonly say: (line: string) => void;
  /** The answer, for people or with --json for programs. */
  readonly answer: (document: unknown, text: string | (() => string)) => void;
  /** Aborted by an interrupt, where the command has manners for one. */
  readonly signal: AbortSignal;
}

/** @returns the exit status. @default STATUS.well */
export type Handler<Given extends unknown[]> = (
  task: Task,
  ...given: Given
) => number | undefined | void | Promise<number | undefined | void>;

export interface Manners {
  /** Says why it could not be done. @default the error's own words */
  readonly explain?: (error: unknown, task: Task) => string | Promise<string>;
  /**
   * An interrupt asks the handler for an end, by its signal. Without it, one ends the process: for what changes nothing
   * and takes a moment.
   */
  readonly interrupt?: {
    /** Said at once. */
    readonly heard?: (task: Task) => string;
    /** Said once it has ended, in place of the error that it ended with. */
    readonly left?: string;
  };
}

/** It was understood, and is not done as things are. */
export class Refusal extends Error {}

/** Why a command ended, in words, and with what. */
export class Failed extends Error {
  constructor(
    message: string,
    readonly status: number,
    cause: unknown,
  ) {
    super(message, { cause });
  }
}

/** Makes a handler an action of Commander's. */
export type Framed = <Given extends unknown[]>(
  handler: Handler<Given>,
  manners?: Manners,
) => (...given: [...Given, Command]) => Promise<void>;

export function framed(environment: () => Environment, surroundings: Surroundings = {}, manners: Manners = {}): Framed {
  return <Given extends unknown[]>(handler: Handler<Given>, { explain = told, interrupt }: Manners = manners) =>
    async (...given: [...Given, Command]): Promise<void> => {
      const command = given.at(-1) as Command;
      const perform = async (signal: AbortSignal): Promise<void> => {
        const task = taskOf(
          () => checkEnvironment(command, environment()),
          surroundings,
          command.optsWithGlobals<{ json?: boolean }>().json === true,
          signal,
        );
        heard = () => interrupt?.heard && task.complain(interrupt.heard(task));
        try {
          process.exitCode = (await handler(task, ...(given as unknown as Given))) ?? STATUS.well;
        } catch (error) {
          const interrupted = signal.aborted || error instanceof Interrupted;
          throw new Failed(
            (signal.aborted && interrupt?.left) || (await explain(error, task)),
            interrupted ? STATUS.interrupted : error instanceof Refusal ? STATUS.notWell : statusOfFailure(command),
            error,
          );
        }
      };
      let heard: () => void = () => undefined;
      await (interrupt ? interruptible(perform, () => heard()) : perform(new AbortController().signal));
    };
}

function taskOf(environment: () => Environment, given: Surroundings, json: boolean, signal: AbortSignal): Task {
  const { variables = process.env, write = toOutput, now = () => new Date() } = given;
  const complain = (text: string): void => (given.complain ?? toErrors)(sentenceALine(text));
  const readFile = given.readFile ?? readText;
  let env: Environment | undefined;
  let door: Door | undefined;
  return {
    get env() {
      return (env ??= environment());
    },
    get door() {
      return (door ??= doorTo(this.env, variables, readFile));
    },
    variables,
    readFile,
    write,
    complain,
    now,
    json,
    signal,
    progress: given.progress ?? (json ? silentProgress : terminalProgress(process.stderr)),
    say: json ? () => undefined : complain,
    answer: (document, text) => write(json ? jsonText(document) : typeof text === "string" ? text : text()),
  };
}

export function jsonText(document: unknown): string {
  return JSON.stringify(document, (_key, value: unknown) => (value instanceof Set ? [...value] : value), 2);
}

/** For an error that ends the process: its message says how to mend it, and a stack trace would hide that. */
export function ended(error: unknown, complain: (text: string) => void = toErrors): void {
  complain(sentenceALine(told(error)));
  process.exitCode =
    error instanceof Failed ? error.status : error instanceof Interrupted ? STATUS.interrupted : STATUS.notWell;
}

/** Waits for a command. Node leaves a process in which nothing is under way, with status 0, even if the command has not ended. */
export async function toItsEnd(command: Promise<unknown>, complain?: (text: string) => void): Promise<void> {
  const left = (): void =>
    ended(
      new Error("the command stopped before its work was done; what it had done stays, and it may be repeated"),
      complain,
    );
  process.once("beforeExit", left);
  await command.catch((error: unknown) => ended(error, complain));
  process.removeListener("beforeExit", left);
}
