/** Writes HCL in the layout of `nomad fmt`. */
import { escapeTemplates } from "../../../../contracts/escaping";

/** An item in the body of an HCL block: an attribute, or the formatted lines of a nested block. */
export type HclBodyItem =
  { readonly name: string; readonly expression: string } | { readonly lines: readonly string[] };

const WIDTH = 100;
const INDENT = "  ";
const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", '"': '\\"', "\\": "\\\\" };

/** Indents a line unless it is blank, because HCL does not strip indentation from the blank lines of a heredoc. */
export const indent = (line: string): string => (line.trim() === "" ? line : INDENT + line);

/** Formats a block's body: single-line attributes first, aligned, then the other items, separated by blank lines. */
function formatBody(items: readonly HclBodyItem[]): string[] {
  const attributes = items.filter((item) => "name" in item);
  const short = attributes.filter(({ expression }) => !expression.includes("\n"));
  const long = attributes.filter((attribute) => !short.includes(attribute));
  const width = Math.max(...short.map(({ name }) => name.length));
  const paragraphs = [
    short.map(({ name, expression }) => `${name.padEnd(width)} = ${expression}`),
    ...long.map(({ name, expression }) => `${name} = ${expression}`.split("\n")),
    ...items.filter((item) => "lines" in item).map(({ lines }) => lines),
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .flatMap((lines) => ["", ...lines.map(indent)])
    .slice(1);
}

export function formatBlock(header: string, items: readonly HclBodyItem[]): string[] {
  return items.length === 0 ? [`${header} {}`] : [`${header} {`, ...formatBody(items), "}"];
}

/**
 * Formats a map as a block with sorted keys. Uses an object instead if a key needs quotes, which a block does not
 * allow.
 */
export function formatMap(name: string, map: object): HclBodyItem {
  const items = Object.entries(map)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => ({ name, expression: formatValue(value) }));
  if (items.every((item) => /^[A-Za-z_][\w-]*$/.test(item.name))) return { lines: formatBlock(name, items) };
  const quoted = items.map((item) => ({ ...item, name: quoteHclString(item.name) }));
  return { lines: formatBlock(`${name} =`, quoted) };
}

/** Formats a JSON value. A list that is too long for one line gets a line for each element. */
export function formatValue(value: unknown): string {
  const line = formatOnOneLine(value);
  if (line.length <= WIDTH || !Array.isArray(value)) return line;
  return ["[", ...value.map((element) => indent(`${formatOnOneLine(element)},`)), "]"].join("\n");
}

function formatOnOneLine(value: unknown): string {
  if (typeof value === "string") return quoteHclString(value);
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return `[${value.map(formatOnOneLine).join(", ")}]`;
  const entries = Object.entries(value).map(([key, item]) => `${quoteHclString(key)} = ${formatOnOneLine(item)}`);
  return entries.length === 0 ? "{}" : `{ ${entries.join(", ")} }`;
}

export function quoteHclString(text: string): string {
  const escaped = escapeInterpolation(text).replace(
    /["\\\p{Cc}\u2028\u2029\ufeff]/gu,
    (character) => ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return `"${escaped}"`;
}

/** Formats text as a heredoc if that preserves it exactly, otherwise as a quoted string. */
export function formatHeredocOrString(text: string): string {
  const lines = escapeInterpolation(text).split("\n");
  const endsWithNewline = lines.pop() === "";
  // An indented heredoc can alter the text: HCL strips the indentation that all lines share, including any combining
  // character directly after it.
  const keepsIndentation = lines.some((line) => /^\S/.test(line)) && !/^[\p{M}\p{Emoji_Modifier}]/mu.test(text);
  const isPrintable = !/(?![ \t\n])[\p{C}\p{Z}]/u.test(text);
  if (!endsWithNewline || !keepsIndentation || !isPrintable) return quoteHclString(text);
  let marker = "EOT";
  while (text.includes(marker)) marker += "_";
  return [`<<-${marker}`, ...lines.map(indent), marker].join("\n");
}

export function formatComment(text: string): string[] {
  const lines = text.replace(/[\s\p{C}]+/gu, " ").match(new RegExp(`\\S.{0,${WIDTH}}(?= |$)|\\S+`, "g")) ?? [];
  return lines.map((line) => `# ${line.trimEnd()}`);
}

function escapeInterpolation(text: string): string {
  const changed = text.split("\n").find((line) => line !== line.normalize("NFC"));
  if (changed !== undefined)
    throw new Error(
      `${JSON.stringify(changed)} is not in Unicode form NFC\nHCL normalizes strings, so the job would differ.\nFix: use precomposed characters`,
    );
  return escapeTemplates(text);
}
