/** The lint rule `gvfx/filtered-output`: a direct write lets another system's control characters reach the terminal. */
import { projectPath } from "./project-path.mjs";

const STREAM = /^std(out|err)$/;
const HARMLESS_PROPERTY = /^(isTTY|columns)$/;

/** The files and folders that may write directly, by the reason why that is safe. */
const EXEMPT = {
  "they apply the filter": [
    "scripts/command/output.ts",
    "scripts/command/notices.ts",
    "scripts/command/progress.ts",
    "scripts/command/terminal.ts",
  ],
  "it writes only the live line, which lab/drills/progress.ts filters": ["lab/drills/command.ts"],
  "they write nothing, or only a fixed prompt": ["scripts/command/interrupt.ts", "scripts/keys/kit/command.ts"],
  "they attach the operator's own session, which must stay byte-exact": [
    "lab/systems/docker.ts",
    "scripts/systems/ssh.ts",
  ],
  "the CLI reads and filters its output": ["scripts/systems/terraform/supervisor.cjs"],
  "its output is a bundle, which bundle.cjs reads": ["scripts/bundle-paths.cjs"],
  "they run when the CLI cannot load, and print only about the operator's own files": [
    "scripts/bundle.cjs",
    "scripts/trading/emergency/fallbacks.mjs",
  ],
  "they are development tools": [
    "scripts/build/",
    "lab/bench/",
    "lab/commands/images.mjs",
    "lab/conformance/main.ts",
    "lab/screenshot/",
  ],
};

/** @typedef {{ name?: string, value?: unknown, object?: Node, property?: Node, parent?: Node }} Node */

/**
 * Reports `console`, the standard output streams, and a child process that inherits them.
 * @param {{ filename: string, report(problem: { node: object, message: string }): void }} context
 * @returns {object} the AST visitor
 */
export function checkDirectOutput(context) {
  const file = projectPath(context.filename);
  if (Object.values(EXEMPT).some((paths) => paths.some((path) => file.startsWith(path)))) return {};
  /** @param {Node} node */
  const report = (node) =>
    context.report({
      node,
      message:
        "this output bypasses the filter for control characters. Fix: use the command's write or logError, " +
        "or list this file with its reason in scripts/build/direct-output.mjs",
    });
  return {
    /** @param {Node} node */
    MemberExpression(node) {
      const isStream = node.object?.name === "process" && STREAM.test(node.property?.name ?? "");
      if (node.object?.name === "console" || (isStream && !HARMLESS_PROPERTY.test(node.parent?.property?.name ?? "")))
        report(node);
    },
    /** @param {Node} node */
    Literal(node) {
      if (["inherit", "node:process", "node:console"].includes(String(node.value))) report(node);
    },
  };
}
