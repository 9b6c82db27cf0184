/**
 * Renders an environment file as TypeScript in Prettier's layout. Prettier itself is not installed with the package.
 */
import type { EnvironmentFile } from "../../../environments/schema";

const WIDTH = 120;

/** Renders an environment file as TypeScript. @param schemaModule import path of the `EnvironmentFile` type */
export function renderEnvironmentFileCode(file: EnvironmentFile, schemaModule: string): string {
  return [
    "/**",
    " * Written by `gvfx init`. Edit it freely and commit it; it holds no secrets.",
    " * Fields that are left out have defaults: docs/reference/environment.md.",
    " */",
    `import type { EnvironmentFile } from "${schemaModule}";`,
    "",
    `export default ${formatMultiline(file, "")} satisfies EnvironmentFile;`,
    "",
  ].join("\n");
}

/** Lists the members of an object or array, each with its `key: ` prefix (empty for array items). */
function listLabeledMembers(value: object): (readonly [label: string, value: unknown])[] {
  if (Array.isArray(value)) return value.map((item) => ["", item]);
  return Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .map(([key, member]) => [`${/^[A-Za-z_]\w*$/.test(key) ? key : JSON.stringify(key)}: `, member]);
}

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

function formatInline(value: unknown): string {
  if (typeof value === "string") return stringLiteral(value);
  if (!isObject(value)) return JSON.stringify(value);
  const members = listLabeledMembers(value).map(([label, member]) => label + formatInline(member));
  return Array.isArray(value) ? `[${members.join(", ")}]` : members.length > 0 ? `{ ${members.join(", ")} }` : "{}";
}

function formatMultiline(value: object, indent: string): string {
  const inner = `${indent}  `;
  const lines = listLabeledMembers(value).map(([label, member]) => {
    const line = `${inner}${label}${formatInline(member)},`;
    if (line.length <= WIDTH) return line;
    if (isObject(member)) return `${inner}${label}${formatMultiline(member, inner)},`;
    // Prettier moves a long string to its own line, except after a short key.
    return label.length > "name: ".length ? `${inner}${label.trimEnd()}\n${inner}  ${formatInline(member)},` : line;
  });
  const [open, close] = Array.isArray(value) ? "[]" : "{}";
  return [open, ...lines, indent + close].join("\n");
}

/** Formats a string literal with whichever quote character needs fewer escapes. */
function stringLiteral(text: string): string {
  const json = JSON.stringify(text);
  if (text.split('"').length <= text.split("'").length) return json;
  return `'${json.slice(1, -1).replace(/\\.|'/g, (found) => (found === '\\"' ? '"' : found === "'" ? "\\'" : found))}'`;
}
