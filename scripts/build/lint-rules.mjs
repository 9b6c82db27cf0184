/**
 * Lint rules that restrict imports between the folders of scripts/ (docs/architecture.md). They resolve import paths,
 * which `no-restricted-imports` cannot.
 */
import { dirname, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { checkDirectOutput } from "./direct-output.mjs";
import { checkDirectWrites } from "./direct-writes.mjs";
import { checkMessageMatching } from "./message-matching.mjs";
import { checkShellValues } from "./shell-values.mjs";

const SCRIPTS = fileURLToPath(new URL("..", import.meta.url));

/** The top-level folders and files of scripts/, in dependency order. Each may import only those listed before it. */
const LAYERS = [
  "bundle",
  "command",
  "systems",
  "procedure",
  "worker",
  "trading",
  "keys",
  "data",
  "deploy",
  "health",
  "release",
  "program",
  "lab",
  "drill",
  "build",
  "migration",
  "registry",
  "gvfx",
  "synth",
];

/** Matches lab-only code outside lab/commands, which production code may not import. `LAYERS` covers lab/commands. */
const LAB_CODE = /^(lab|constructs\/lab|stacks\/lab|scripts\/systems\/lab)(\/|\.ts$|$)/;
const OUTSIDE_CORE = /^(__tests__|scripts\/(lab|drill|build|migration))\//;
/** The only production modules that may import lab code, because they choose between a lab and real machines. */
const LAB_SWITCHES = ["stacks/platform.ts", "constructs/cluster/machines.ts", "scripts/systems/connect.ts"];

const API_PATH = /^(https?:\/\/[^/]*)?\/(v[12]|api)\//;

/** @typedef {{ filename: string, report(problem: { node: object, message: string }): void }} RuleContext */

/**
 * @param {string} path
 * @returns {string} the path's layer: its folder or file directly below scripts/, or "" outside scripts/
 */
const findLayer = (path) => relative(SCRIPTS, path).split(sep)[0].split(".")[0];

/**
 * Checks an import between two entries of `LAYERS`.
 * @param {string} from
 * @param {string} to
 * @returns {string | undefined} the lint message, if the import is forbidden
 */
function findViolation(from, to) {
  if (!from || !to || from === to) return undefined;
  const unknown = [from, to].find((layer) => !LAYERS.includes(layer));
  if (unknown) return `scripts/${unknown} is in no layer. Fix: add it to LAYERS in scripts/build/lint-rules.mjs`;
  const allowed = to === "migration" ? ["registry", "gvfx"].includes(from) : LAYERS.indexOf(to) < LAYERS.indexOf(from);
  return allowed
    ? undefined
    : `${from} may not import ${to}: imports go one way (see LAYERS in scripts/build/lint-rules.mjs). ` +
        `Fix: move the shared code to an earlier layer, or pass it in from scripts/registry.ts`;
}

/**
 * Checks that production code does not import lab-only code.
 * @param {string} importer absolute path
 * @param {string} imported absolute path
 * @returns {string | undefined} the lint message, if the import is forbidden
 */
function findLabImport(importer, imported) {
  const [from, to] = [importer, imported].map((path) => relative(resolve(SCRIPTS, ".."), path).replaceAll(sep, "/"));
  const mayImport = LAB_CODE.test(from) || OUTSIDE_CORE.test(from) || LAB_SWITCHES.includes(from);
  return LAB_CODE.test(to) && !mayImport
    ? `production code may not import lab code. Fix: move the shared code out of the lab's folders, or go through ${LAB_SWITCHES.join(" or ")}`
    : undefined;
}

/**
 * Lint rule that reports forbidden relative imports.
 * @param {RuleContext} context
 * @returns {object} the AST visitor
 */
function checkImports(context) {
  /** @param {{ source?: { value?: unknown } | null }} node */
  const check = ({ source }) => {
    if (typeof source?.value !== "string" || !source.value.startsWith(".")) return;
    const imported = resolve(dirname(context.filename), source.value);
    const message =
      findViolation(findLayer(context.filename), findLayer(imported)) ?? findLabImport(context.filename, imported);
    if (message) context.report({ node: source, message });
  };
  return {
    ImportDeclaration: check,
    ImportExpression: check,
    TSImportType: check,
    ExportAllDeclaration: check,
    ExportNamedDeclaration: check,
  };
}

/**
 * Lint rule that reports HTTP API paths, such as "/v1/...", outside the typed clients in scripts/systems.
 * @param {RuleContext} context
 * @returns {object} the AST visitor
 */
function checkApiPaths(context) {
  // build/ is exempt: it contains runbook text, and benchmarks that call the servers they start.
  if (["", "systems", "build"].includes(findLayer(context.filename))) return {};
  /** @param {object} node @param {unknown} text */
  const check = (node, text) => {
    if (typeof text === "string" && API_PATH.test(text))
      context.report({ node, message: "API paths belong to a typed client. Fix: add a method in scripts/systems" });
  };
  return {
    Literal: (/** @type {{ value: unknown }} */ node) => check(node, node.value),
    TemplateElement: (/** @type {{ value: { raw: string } }} */ node) => check(node, node.value.raw),
  };
}

export default {
  meta: { name: "gvfx" },
  rules: {
    layers: { create: checkImports },
    "api-paths": { create: checkApiPaths },
    "filtered-output": { create: checkDirectOutput },
    "message-matching": { create: checkMessageMatching },
    "whole-files": { create: checkDirectWrites },
    "shell-values": { create: checkShellValues },
  },
};
