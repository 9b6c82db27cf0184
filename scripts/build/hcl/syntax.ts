/** Writes HCL in the layout of `nomad fmt`. */
import { escapeTemplates } from "../../../contracts/escaping";

/** An item in the body of an HCL block: an attribute, or the formatted lines of a nested block. */
export type HclBodyItem =
  { readonly name: string; readonly expression: string } | { readonly lines: readonly string[] };

const WIDTH = 100;
const INDENT = "  ";
const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", '"': '\\"', "\\": "\\\\" };

/** Indents a line unless it is blank, because HCL does not strip indentation from the blank lines of a heredoc. */
const indent = (line: string): string => (line.trim() === "" ? line : INDENT + line);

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

export function formatValue(value: unknown): string {
  if (typeof value === "string") return quoteHclString(value);
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  if (!Array.isArray(value))
    throw new Error(
      `${JSON.stringify(value)} cannot be converted to HCL\nOnly scalars and lists are supported.\nFix: extend scripts/build/hcl/syntax.ts`,
    );
  const elements = value.map(formatElement);
  const line = `[${elements.join(", ")}]`;
  return line.length <= WIDTH ? line : ["[", ...elements.map((element) => indent(`${element},`)), "]"].join("\n");
}

/**
 * Formats a list element, which may be an object. Objects are written only inside lists, because Nomad parses a map in
 * a driver's settings as a list with one object.
 */
function formatElement(value: unknown): string {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return formatValue(value);
  const entries = Object.entries(value).map(([key, item]) => `${quoteHclString(key)} = ${formatValue(item)}`);
  return `{ ${entries.join(", ")} }`;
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
