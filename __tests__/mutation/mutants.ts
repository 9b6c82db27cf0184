/** Lists the one-operator changes to a source file's logic, and samples them. */
import { createHash } from "node:crypto";
import { parse } from "@babel/parser";
import { VISITOR_KEYS, type Node } from "@babel/types";

export interface Mutant {
  readonly file: string;
  readonly line: number;
  /** The change, for the report. */
  readonly description: string;
  /** The whole file with the change. */
  readonly source: string;
}

const OPERATORS: Partial<Record<string, readonly string[]>> = {
  "===": ["!=="],
  "!==": ["==="],
  "<": ["<=", ">="],
  "<=": ["<", ">"],
  ">": [">=", "<="],
  ">=": [">", "<"],
  "&&": ["||"],
  "||": ["&&"],
  "+": ["-"],
  "-": ["+"],
};
const METHODS = new Map(Object.entries({ some: "every", every: "some", min: "max", max: "min" }));

function isText(node: Node): boolean {
  if (node.type === "BinaryExpression") return node.operator === "+" && (isText(node.left) || isText(node.right));
  return node.type === "StringLiteral" || node.type === "TemplateLiteral";
}

/** Returns each node to replace, with its replacement. */
function mutateNode(node: Node, text: (node: Node) => string): [Node, string][] {
  switch (node.type) {
    case "BinaryExpression":
    case "LogicalExpression":
      return (OPERATORS[node.operator] ?? []).map((to) => [node, `((${text(node.left)}) ${to} (${text(node.right)}))`]);
    case "UnaryExpression":
      return node.operator === "!" ? [[node, `!${text(node)}`]] : [];
    case "BooleanLiteral":
      return [[node, String(!node.value)]];
    case "IfStatement":
    case "ConditionalExpression":
      return [[node.test, "false"]];
    case "MemberExpression":
    case "OptionalMemberExpression": {
      const method = !node.computed && METHODS.get(text(node.property));
      return method ? [[node.property, method]] : [];
    }
    default:
      return [];
  }
}

/** Leaves out types, and expressions that build a string, because most of those are messages. */
export function listMutants(file: string, source: string): Mutant[] {
  const text = (node: Node): string => source.slice(node.start!, node.end!);
  const visit = (node: Node): Mutant[] => {
    if (isText(node) || node.type === "TSLiteralType") return [];
    const children = VISITOR_KEYS[node.type].flatMap((key) => (Reflect.get(node, key) ?? []) as Node | Node[]);
    const own = mutateNode(node, text).map(([target, replacement]) => ({
      file,
      line: target.loc!.start.line,
      description: `${text(target)} -> ${replacement}`.replace(/\s+/g, " "),
      source: source.slice(0, target.start!) + replacement + source.slice(target.end!),
    }));
    return [...own, ...children.filter(Boolean).flatMap(visit)];
  };
  return visit(parse(source, { sourceType: "module", plugins: ["typescript"] }).program as Node);
}

/** The same seed draws the same sample from the same sources. */
export function sampleMutants(mutants: readonly Mutant[], size: number, seed: string): Mutant[] {
  return mutants
    .map((mutant, index) => ({ mutant, rank: createHash("sha256").update(`${seed}:${index}`).digest("hex") }))
    .sort((a, b) => a.rank.localeCompare(b.rank))
    .slice(0, size)
    .map(({ mutant }) => mutant);
}
