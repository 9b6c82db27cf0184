/** Collects the texts that people read: docs pages, and the string literals from which messages are built. */
import { parseSync } from "@swc/core";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(__dirname, "../..", "..");
const PLACES = [
  "README.md",
  "CONTRIBUTING.md",
  "docs",
  "bindings/README.md",
  "images",
  "lab",
  "migration",
  "scripts",
  "stacks",
  "constructs",
  "environments",
  "contracts",
  "runtime",
];
const NAMES_A_COMMAND = /\bgvfx\b|\bnpm |\bcdktf /i;

export interface Text {
  /** File and line. */
  readonly place: string;
  readonly text: string;
  /** Whether the whole text is code. In other texts, code is between backticks. */
  readonly code: boolean;
}

/** @param wanted selects the pages and the string literals */
export function everyText(wanted = NAMES_A_COMMAND, places = PLACES): Text[] {
  return places.flatMap(filesOf).flatMap((file) => {
    const source = readFileSync(join(ROOT, file), "utf8");
    if (!wanted.test(source)) return [];
    return file.endsWith(".md") ? textsOfPage(file, source) : textsOfSource(file, source, wanted);
  });
}

function filesOf(path: string): string[] {
  if (path.endsWith(".md")) return [path];
  return readdirSync(join(ROOT, path), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && /\.(ts|mjs|cjs|md)$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name).slice(ROOT.length + 1));
}

export function textsOfPage(file: string, source: string): Text[] {
  let fenced = false;
  return source.split("\n").map((text, index) => {
    if (/^\s*```/.test(text)) fenced = !fenced;
    return { place: `${file}:${index + 1}`, text, code: fenced || /^ {4}/.test(text) };
  });
}

interface Node {
  readonly type: string;
  readonly value?: unknown;
  readonly span: { readonly start: number };
  readonly quasis: readonly { readonly cooked?: string; readonly raw: string }[];
  readonly expressions: readonly Node[];
  readonly callee: Node;
}

function textsOfSource(file: string, source: string, wanted: RegExp): Text[] {
  const bytes = Buffer.from(source);
  return nodesOf(
    parseSync(source, { syntax: file.endsWith(".ts") ? "typescript" : "ecmascript", target: "es2022" }),
  ).flatMap((node) => {
    const text = textOf(node);
    if (text === undefined || !wanted.test(text)) return [];
    return [
      { place: `${file}:${bytes.subarray(0, node.span.start).toString().split("\n").length}`, text, code: false },
    ];
  });
}

function textOf(node: Node): string | undefined {
  if (node.type === "StringLiteral") return node.value as string;
  // A template literal without `expressions` is a template literal type.
  if (node.type === "TemplateLiteral" && node.expressions)
    return node.quasis
      .map(
        ({ cooked, raw }, index) =>
          (cooked ?? raw) + (index < node.expressions.length ? filledIn(node.expressions[index]) : ""),
      )
      .join("");
  return undefined;
}

/**
 * Returns the text for an interpolated expression: "gvfx" for the CLI's invocation, otherwise ‹its known literal
 * values›.
 */
function filledIn(expression: Node): string {
  const named = expression.type === "CallExpression" ? expression.callee : expression;
  if (
    /^(Identifier|MemberExpression)$/.test(named.type) &&
    nodesOf(named).some(({ type, value }) => type === "Identifier" && /^gvfx(For)?$/i.test(value as string))
  )
    return "gvfx";
  return `‹${nodesOf(expression)
    .flatMap((node) => textOf(node) ?? [])
    .filter((text) => /^ ?[\w.-]+$/.test(text))
    .join("|")}›`;
}

function nodesOf(tree: object, found: Node[] = []): Node[] {
  if ("type" in tree) found.push(tree as Node);
  for (const below of Object.values(tree) as unknown[])
    if (typeof below === "object" && below !== null) nodesOf(below, found);
  return found;
}
