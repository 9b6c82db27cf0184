/**
 * Lint rules that restrict imports between the project's folders (docs/architecture.md). They resolve import paths,
 * which `no-restricted-imports` cannot.
 */
import { dirname, resolve } from "node:path";
import { checkDirectOutput } from "./direct-output.mjs";
import { checkDirectWrites } from "./direct-writes.mjs";
import { checkMessageMatching } from "./message-matching.mjs";
import { projectPath } from "./project-path.mjs";
import { checkShellValues } from "./shell-values.mjs";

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
  "drill",
  "build",
  "add-ons",
  "registry",
  "gvfx",
  "synth",
  "library",
];

/** The optional folders. Each may import the platform, and those listed before it. */
const ADD_ONS = ["migration", "lab"];
/** Matches the platform's lists of add-ons, which may load the modules in an optional folder's add-on/. */
const ADD_ON_LIST = /^(environments|stacks|scripts|scripts\/systems)\/add-ons\.ts$/;

const API_PATH = /^(https?:\/\/[^/]*)?\/(v[12]|api)\//;

/** @typedef {{ filename: string, report(problem: { node: object, message: string }): void }} RuleContext */

/**
 * @param {string} path relative to the project's root
 * @returns {string} the path's layer: its folder or file directly below scripts/, or "" outside scripts/
 */
const findLayer = (path) => /^scripts\/([^/.]+)/.exec(path)?.[1] ?? "";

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
  return LAYERS.indexOf(to) < LAYERS.indexOf(from)
    ? undefined
    : `${from} may not import ${to}: imports go one way (see LAYERS in scripts/build/lint-rules.mjs). ` +
        `Fix: move the shared code to an earlier layer, or pass it in from scripts/registry.ts`;
}

/**
 * Checks that an import does not lead to a folder with a shorter life.
 * @param {string} importer relative to the project's root
 * @param {string} imported likewise
 * @returns {string | undefined} the lint message, if the import is forbidden
 */
function findAddOnImport(importer, imported) {
  const [from, to] = [importer, imported].map((path) => ADD_ONS.indexOf(path.split("/")[0]));
  if (to <= from || (ADD_ON_LIST.test(importer) && imported.startsWith(`${ADD_ONS[to]}/add-on/`))) return undefined;
  return `this file must work after ${ADD_ONS[to]}/ is deleted. Fix: move the shared code out of that folder, or add an extension point`;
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
    const [importer, imported] = [context.filename, resolve(dirname(context.filename), source.value)].map(projectPath);
    const message = findViolation(findLayer(importer), findLayer(imported)) ?? findAddOnImport(importer, imported);
    if (message) context.report({ node: source, message });
  };
  return {
    ImportDeclaration: check,
    ImportExpression: check,
    TSImportType: check,
    ExportAllDeclaration: check,
    ExportNamedDeclaration: check,
    /** @param {{ callee: { name?: string }, arguments: { value?: unknown }[] }} node */
    CallExpression: ({ callee, arguments: [source] }) => callee.name === "require" && check({ source }),
  };
}

/**
 * Lint rule that reports HTTP API paths, such as "/v1/...", outside the typed clients in a systems/ folder.
 * @param {RuleContext} context
 * @returns {object} the AST visitor
 */
function checkApiPaths(context) {
  // The docs contain runbook text, and the benchmarks call the servers that they start.
  if (/^(\w+\/systems|scripts\/build|lab\/(bench|docs))\//.test(projectPath(context.filename))) return {};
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
