/**
 * Renders ACL policies as HCL for Nomad, Consul and Vault. All three also accept JSON, but their parser cannot
 * distinguish a label from a field in an object with a single key: Nomad then misreads a variable's rules as a
 * namespace's.
 */
export type PolicyValue = string | readonly string[];
export interface PolicyTree {
  readonly [key: string]: PolicyValue | PolicyTree | undefined;
}

/**
 * Renders a policy as HCL with sorted keys.
 * @param labelled block types that take a label: with `path`, { path: { a: {…} } } becomes `path "a" {…}`
 */
export function policyText(tree: PolicyTree, labelled: ReadonlySet<string>): string {
  return `${renderLines(tree, labelled).join("\n")}\n`;
}

function renderLines(tree: PolicyTree, labelled: ReadonlySet<string>): string[] {
  return Object.entries(tree)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, value]) => {
      if (value === undefined) return [];
      if (!isTree(value))
        return [
          `${key} = ${typeof value === "string" ? JSON.stringify(value) : `[${value.map((v) => JSON.stringify(v)).join(", ")}]`}`,
        ];
      if (!labelled.has(key)) return renderBlock(key, value, labelled);
      return Object.entries(value)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([label, body]) => renderBlock(`${key} ${JSON.stringify(label)}`, body as PolicyTree, labelled));
    });
}

function renderBlock(header: string, body: PolicyTree, labelled: ReadonlySet<string>): string[] {
  return [`${header} {`, ...renderLines(body, labelled).map((line) => `  ${line}`), "}"];
}

function isTree(value: PolicyValue | PolicyTree): value is PolicyTree {
  return typeof value === "object" && !Array.isArray(value);
}
