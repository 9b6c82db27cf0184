/** Asks for the operator's consent. Without a terminal the answer is no, unless a flag names what it accepts. */
import { UserError } from "./errors";
import { promptLine } from "./terminal";

/** Shows a question, and returns the line that the operator types. */
export type Ask = (question: string) => Promise<string>;

/** How the operator can consent. With neither field, the answer is no. */
export interface Consent {
  /** Undefined if nobody can answer. */
  readonly ask?: Ask;
  /** Whether the operator gave the flag that accepts the question. */
  readonly accepted?: boolean;
}

/** The message for an operator who cannot be asked. */
export interface Refusal {
  /** The refused action, and the reason that it needs consent. */
  readonly refusal: string;
  /** The flag that accepts the question. */
  readonly flag: string;
  /** An alternative to accepting, or a step before it. It precedes "add FLAG". */
  readonly advice?: string;
}

export interface Confirmation extends Refusal {
  readonly question: string;
  /** The word to type, where "y" could be pressed out of habit. @default "y" or "yes" */
  readonly word?: string;
}

/**
 * Returns the prompt, or undefined unless the operator can both see a question and answer it.
 * @param io its `ask`, even an undefined one, replaces the terminal. `--json` output is for a program
 */
export function findPrompt(io: { readonly ask?: Ask }, json = false): Ask | undefined {
  if (json) return undefined;
  return "ask" in io ? io.ask : process.stdin.isTTY && process.stdout.isTTY ? promptLine : undefined;
}

/** Lets a command fail before its slow steps. @throws UserError if a later `confirm` could not be answered */
export function requireAnswerable({ ask, accepted }: Consent, { refusal, flag, advice }: Refusal): void {
  if (accepted || ask) return;
  throw new UserError(
    `${refusal}. There is no terminal to ask for confirmation.\nFix: ${advice ? `${advice} ` : ""}add ${flag}`,
  );
}

/**
 * Returns whether the operator consents, by the flag or at the prompt.
 * @throws UserError that names the flag, if nobody can answer
 */
export async function confirm(consent: Consent, confirmation: Confirmation): Promise<boolean> {
  requireAnswerable(consent, confirmation);
  return consent.accepted === true || askYesNo(consent.ask, confirmation.question, confirmation.word);
}

/** Like {@link confirm}, for a caller that reports the refusal and its flag itself. */
export async function askYesNo(ask: Ask | undefined, question: string, word?: string): Promise<boolean> {
  const answer = (await ask?.(word === undefined ? `${question} [y/N] ` : `${question} `))?.trim().toLowerCase();
  return (word === undefined ? ["y", "yes"] : [word]).some((it) => it === answer);
}

/**
 * Checks `--confirm <environment>`, which a command requires even at a terminal if it disrupts users or deletes data.
 * @param consequence sentences that say what the command does
 * @param fix the remedy. @default adding the flag
 * @returns the refusal, unless `given` is the environment's name
 */
export function findMissingConfirmation(
  environment: string,
  given: string | undefined,
  consequence: string,
  fix = `add --confirm ${environment}`,
): string | undefined {
  if (given === environment) return undefined;
  const mismatch = given === undefined ? "" : `, because the environment is "${environment}", not "${given}"`;
  return `${consequence} Nothing was changed${mismatch}.\nFix: ${fix}`;
}
