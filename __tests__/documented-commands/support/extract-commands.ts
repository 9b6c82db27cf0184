/** Extracts every command that a docs page or a message mentions, exactly as written. */
import { everyText } from "./collect-texts";

export interface WrittenCommand {
  /** File and line. */
  readonly place: string;
  /** The command as written, with ‹…› for each interpolated value. */
  readonly written: string;
  /** The value of GVFX_ENV for the command. */
  readonly environment?: string;
  /**
   * Whether the reader should type it as is: it is a line of code, or follows a colon. Otherwise it may be only a
   * command's name.
   */
  readonly instruction: boolean;
  /** The command split as by a shell, without leading variable assignments or redirections. */
  readonly words: readonly string[];
}

/** Matches the start of a command, but not gvfx as a namespace, a mount or an alias, or cdktf as a word in a sentence. */
const PROGRAM = new RegExp(
  /npm run (?:-s |--silent )?[\w:]+|npm (?:start|test|ci)\b|npx (?:--no-install )?(?:gvfx|cdktf)\b|/.source +
    /(?<!(?:-namespace|\bmc\b.*) |[\w./@:‹|-])/.source +
    /(?:(?<!=)gvfx(?= [a-z‹<…])(?! double of| lab authority)|cdktf(?= (?:deploy|destroy|diff|get|list|synth)\b))/
      .source,
);
/** Matches the end of a command in a sentence: punctuation, or a word that continues the sentence. */
const SENTENCE =
  /[;,.:)!?"](?=\s|$)|\)|\]\(|<\/|(?<=\s)(?:\(|-->|(?:again|and|deploys|for|from a|in|makes|or|printed|read|say|that|where|with|wrote)(?![\w-]))/;
/** Matches a verb in a descriptive sentence, as in "gvfx gives". Command names that end in "s" are excluded. */
const VERB =
  /(?<=\s)(?!(?:backups|certificates|close-runs|consul-agents|docs|images|logs|outages|secrets|sections|status)\b)[a-z]{2,}s(?![\w-])/;
/** Matches the end of a command in a shell: a comment, the next command or the end of a substitution. */
const SHELL = /\s+#(?=\s)|\s{2,}|\s*(?:&&|\|\||;;?)(?=\s|$)|\)"|\s\|\s/;

export function everyCommand(texts = everyText()): WrittenCommand[] {
  return texts.flatMap(({ place, text, code }) =>
    text.split("\n").flatMap((line) => {
      const pieces = line.split("`");
      return pieces.flatMap((piece, index) =>
        commandsIn(piece, code || (pieces.length > 2 && index % 2 === 1)).map((command) => ({
          ...command,
          place,
          instruction: code || command.instruction,
        })),
      );
    }),
  );
}

/**
 * Returns the commands in a text.
 * @param shell whether the whole text is shell input, if it starts like a command
 */
export function commandsIn(text: string, shell: boolean): Omit<WrittenCommand, "place">[] {
  const found = PROGRAM.exec(text);
  if (!found) return [];
  const before = text.slice(0, found.index);
  const typed = shell && /^\s*(?:\$ )?(?:eval "\$\()?(?:.*(?:&&|[|;]) )?(?:[A-Z]\w*=\S+ )*$/.test(before);
  const rest = text.slice(found.index);
  const instruction = /: (?:[A-Z]\w*=\S+ )*$/.test(before);
  const lengths = [SHELL, ...(typed ? [] : instruction ? [SENTENCE] : [SENTENCE, VERB])].map(
    (end) => end.exec(rest.slice(found[0].length))?.index ?? rest.length,
  );
  const written = rest.slice(0, found[0].length + Math.min(...lengths)).trim();
  const after = commandsIn(rest.slice(written.length), shell);
  if (written === "gvfx" || written === "cdktf") return after;
  const environment = /GVFX_ENV=(\S+) (?:\w+=\S+ )*$/.exec(before)?.[1];
  return [{ written, instruction, ...(environment && { environment }), words: wordsOf(written) }, ...after];
}

/** Splits a command into words, which may contain ‹…› placeholders. */
export function wordsOf(written: string): string[] {
  const words = written.replace(/\s[<>]\s+\S+/g, "").match(/(?:‹[^›]*›|"[^"]*"|'[^']*'|[^\s"'‹])+/g) ?? [];
  return words.map((word) => word.replace(/^(["'])(.*)\1$/, "$2"));
}
