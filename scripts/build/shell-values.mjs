/** Lint rule that keeps values from entering shell code unquoted, or quoted twice (contracts/shell.ts). */

/** Syntax that marks a template literal as shell code. */
const SHELL_SYNTAX = />&2|[<>]\/dev\/null|"\$[a-z@\d]+["/]|\b(rm|mkdir|mv|cp) -[a-z]*[fp]\b/;
const QUOTING_FUNCTIONS = ["quoteShellWord", "quoteIfNeeded"];
const TEXT_METHODS = ["replace", "replaceAll", "slice", "trim", "toString"];

/** @typedef {{ type: string, parent?: Node } & Record<string, any>} Node */

/**
 * Returns the value that a name is declared with, if it is declared alone.
 * @param {Node} name
 * @param {any} scope
 * @returns {Node | undefined}
 */
function findInitializer(name, scope) {
  if (!scope) return undefined;
  const declaration = scope.set.get(name.name)?.defs[0]?.node;
  if (!declaration) return findInitializer(name, scope.upper);
  return declaration.id?.type === "Identifier" ? (declaration.init ?? undefined) : undefined;
}

/**
 * Returns whether an expression may hold foreign text. Constants do not, and functions are trusted to return code.
 * @param {Node} node
 * @param {any} scope
 * @returns {boolean}
 */
function mayBeForeign(node, scope) {
  const any = (/** @type {Node[]} */ ...nodes) => nodes.some((one) => mayBeForeign(one, scope));
  switch (node.type) {
    case "Identifier": {
      if (/^[A-Z][A-Z\d_]*$/.test(node.name)) return false;
      const value = findInitializer(node, scope);
      return !value || value.type === "AwaitExpression" || any(value);
    }
    case "MemberExpression":
      return node.object.type === "ThisExpression" || any(node.object);
    case "ConditionalExpression":
      return any(node.consequent, node.alternate);
    case "LogicalExpression":
      return any(node.left, node.right);
    case "TemplateLiteral":
      return any(...node.expressions);
    case "CallExpression":
      return TEXT_METHODS.includes(node.callee.property?.name) && any(node.callee);
    default:
      return false;
  }
}

/**
 * @param {{ sourceCode: any, report(problem: { node: object, message: string }): void }} context
 * @returns {object} the AST visitor
 */
export function checkShellValues(context) {
  return {
    /** @param {Node} node */
    TemplateLiteral(node) {
      if (node.parent?.tag?.name === "sh") return;
      if (!node.quasis.some((/** @type {Node} */ part) => SHELL_SYNTAX.test(part.value.raw))) return;
      const scope = context.sourceCode.getScope(node);
      for (const value of node.expressions.filter((/** @type {Node} */ one) => mayBeForeign(one, scope)))
        context.report({
          node: value,
          message: "The shell would run this value. Fix: tag the template with sh, and mark script text with shellCode",
        });
    },
    /** @param {Node} node */
    CallExpression(node) {
      if (node.callee.name !== "loadShellScript") return;
      for (const { value } of node.arguments[1]?.properties ?? [])
        if (QUOTING_FUNCTIONS.includes(value?.callee?.name))
          context.report({ node: value, message: "loadShellScript quotes its values. Fix: pass the text itself" });
    },
  };
}
