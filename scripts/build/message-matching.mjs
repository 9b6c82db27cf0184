/** The lint rule `gvfx/message-matching`: code that branches on a message's text breaks when the message is reworded. */
import { projectPath } from "./project-path.mjs";

const TEXT_PROPERTY = /^(message|summary|what|why|detail|error|problem|failure)$/;
const STRING_METHOD = /^(includes|startsWith|endsWith|match|search)$/;
const REGEXP_METHOD = /^(test|exec)$/;

/** The clients of programs and libraries that report some failures only as text. */
const CLIENTS = [
  "scripts/systems/",
  "migration/systems/",
  "lab/systems/",
  "migration/convex/export-watch.ts",
  "migration/snapshot/archive-errors.ts",
  "scripts/deploy/images/push.ts",
  "scripts/keys/kit/age.ts",
  "scripts/trading/first-error-line.ts",
];

/** @typedef {{ name?: string, object?: Node, property?: Node, callee?: Node, arguments?: Node[] }} Node */

/** @param {Node | undefined} node */
const isMessage = (node) =>
  node?.name === "message" || node?.callee?.name === "errorMessage" || TEXT_PROPERTY.test(node?.property?.name ?? "");

/**
 * Reports a search in the text of an error, a problem or a page.
 * @param {{ filename: string, report(problem: { node: object, message: string }): void }} context
 * @returns {object} the AST visitor
 */
export function checkMessageMatching(context) {
  const file = projectPath(context.filename);
  if (CLIENTS.some((path) => file.startsWith(path))) return {};
  return {
    /** @param {Node} node */
    CallExpression(node) {
      const method = node.callee?.property?.name ?? "";
      if (
        STRING_METHOD.test(method)
          ? isMessage(node.callee?.object)
          : REGEXP_METHOD.test(method) && isMessage(node.arguments?.[0])
      )
        context.report({
          node,
          message:
            "this branches on a message's text, which may be reworded. Fix: compare an ID, a status or a class, " +
            "or classify another program's text in its client in scripts/systems",
        });
    },
  };
}
