/** The questions that `gvfx init` may ask. Each has a flag, so the command also runs without a terminal. */
import { quoteIfNeeded } from "../../../contracts/shell";
import { UserError } from "../../command/errors";
import { askYesNo } from "../../command/confirm";

export const INIT_QUESTIONS = {
  nodes: ["--nodes <a,b>", "the two machines that run the app; the first holds the data"],
  witness: ["--witness <machine>", "the third machine, which only votes"],
  legacy: ["--legacy <machine>", "the machine where the app runs today"],
  sshUser: ["--ssh-user <user>", "the SSH user, root or with passwordless sudo"],
  registry: ["--registry <host[/namespace]>", "the registry for the app's images, such as ghcr.io/you"],
  operator: ["--operator <login>", "your login in the tailnet"],
  hostKeys: ["--host-keys <fingerprints>", "the host key fingerprints that you have verified, separated by commas"],
  consulServers: ["--consul-servers <machines>", "the Consul servers, separated by commas"],
  adoptNomad: ["--adopt-nomad", "consent to adopt the Nomad cluster that runs on the machines"],
  legacyCheckout: ["--legacy-checkout <folder>", "the app's checkout on the legacy host"],
} as const;

type InitQuestionName = keyof typeof INIT_QUESTIONS;
export type InitAnswers = { [K in InitQuestionName]?: K extends "adoptNomad" ? boolean : string };
type TextQuestion = Exclude<InitQuestionName, "adoptNomad">;

const MAX_ATTEMPTS = 5;

/** Returns a line typed at the terminal. */
export type TerminalPrompt = (question: string) => Promise<string>;

export class InitQuestionnaire {
  /** Answers that were typed, not given by flags. */
  private readonly typed: InitAnswers = {};
  /** Typed answers that `--set` would give, each as `path=value`. */
  private readonly typedFields: string[] = [];

  /** @param prompt reads an answer from the terminal; undefined if there is no terminal */
  constructor(
    readonly flags: InitAnswers,
    private readonly prompt: TerminalPrompt | undefined,
  ) {}

  get interactive(): boolean {
    return this.prompt !== undefined;
  }

  /** Checks that a flag or a terminal prompt can answer each question. @throws UserError listing the missing flags */
  requireAnswerable(questions: readonly TextQuestion[]): void {
    const open = questions.filter((question) => !this.flags[question]?.trim());
    if (!this.prompt && open.length > 0) throw missingAnswersError(open);
  }

  /**
   * Returns the flag's value, or else prompts for the answer.
   * @throws UserError if there is no answer
   */
  async ask(question: TextQuestion): Promise<string> {
    const answer = await this.askOptional(question);
    if (answer === undefined) throw missingAnswersError([question]);
    return answer;
  }

  async askOptional(question: TextQuestion): Promise<string | undefined> {
    const given = this.flags[question]?.trim();
    if (given) return given;
    const [flag, subject] = INIT_QUESTIONS[question];
    const answer = (await this.prompt?.(`Enter ${subject} (${flag.split(" ")[0]}): `))?.trim() || undefined;
    this.typed[question] = answer;
    return answer;
  }

  /**
   * Asks until the answer is valid or empty. Returns undefined for an empty answer, and without a terminal.
   * @param findError returns what is wrong with an answer
   */
  async askUntilValid(question: string, findError: (text: string) => string | undefined): Promise<string | undefined> {
    let error: string | undefined;
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const answer = (await this.prompt?.(`${error ? `Invalid answer: ${error}.\n` : ""}${question}`))?.trim();
      error = answer && findError(answer);
      if (!error) return answer || undefined;
    }
    throw new UserError(`Invalid answer: ${error}. No environment file was written.\nFix: repeat the command`);
  }

  recordTypedField(path: string, value: unknown): void {
    this.typedFields.push(`${path}=${JSON.stringify(value)}`);
  }

  /**
   * Asks a yes/no question. Only "y" or "yes" confirms.
   * @param answer the command-line flags that give the same confirmation, so that a rerun needs no prompt
   */
  async confirm(text: string, answer: InitAnswers): Promise<boolean> {
    const confirmed = await askYesNo(this.prompt, text);
    if (confirmed) Object.assign(this.typed, answer);
    return confirmed;
  }

  /** Returns the typed answers as command-line flags, so that a failed run can be repeated without prompts. */
  typedFlags(): string {
    return Object.entries(this.typed)
      .flatMap(([question, value]) => {
        const flag = INIT_QUESTIONS[question as InitQuestionName][0].split(" ")[0];
        if (typeof value !== "string") return value ? [flag] : [];
        return [flag, quoteIfNeeded(value)];
      })
      .concat(this.typedFields.flatMap((field) => ["--set", quoteIfNeeded(field)]))
      .join(" ");
  }
}

function missingAnswersError(questions: readonly InitQuestionName[]): UserError {
  const lines = questions.map((question) => `  ${INIT_QUESTIONS[question].join("  ")}`);
  return new UserError(
    `Required options are missing, so no environment file was written.\nFix: add\n${lines.join("\n")}`,
  );
}
