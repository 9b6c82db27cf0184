/** Extracts tables and indexes from a pushed schema's source text. */
export interface DeclaredIndex {
  /** `<table>.<index>` */
  readonly name: string;
  readonly fields: readonly string[];
}

export interface DeclaredSchema {
  readonly tables: readonly string[];
  readonly indexes: readonly DeclaredIndex[];
  /** Whether Convex should validate documents against the schema. */
  readonly schemaValidation: boolean;
}

/**
 * Captures the minified name of `defineTable`. The CLI's bundle keeps the original name next to it: `o(Z,
 * "defineTable")`.
 */
const MINIFIED_DEFINE_TABLE = /\b\w+\(([\w$]+), "defineTable"\)/;
/** Matches `.index("by_x", ["a", "b"])` or `.index("by_x", { fields: ["a"] })`. */
const INDEX_CALL_PATTERN = /\.index\(\s*(["'])(\w+)\1\s*,\s*(?:\{[^}]*?fields\s*:\s*)?\[([^\]]*)\]/g;

/**
 * Extracts a schema's tables and indexes, except search and vector indexes.
 * @param source the schema's source or the CLI's bundle of it
 */
export function parseSchemaSource(source: string): DeclaredSchema {
  const [, name = "defineTable"] = MINIFIED_DEFINE_TABLE.exec(source) ?? [];
  const calls = new RegExp(`["']?(\\w+)["']?\\s*:\\s*${name.replaceAll("$", "\\$")}\\s*\\(`, "g");
  // Skip the system tables that Convex's library code in the bundle defines.
  const starts = [...source.matchAll(calls)]
    .map((match) => ({ table: match[1], at: match.index }))
    .filter(({ table }) => !table.startsWith("_"));
  const indexes = starts.flatMap(({ table, at }, i) => {
    const text = source.slice(at, starts[i + 1]?.at);
    return [...text.matchAll(INDEX_CALL_PATTERN)].map((match) => ({
      name: `${table}.${match[2]}`,
      fields: [...match[3].matchAll(/["']([^"']+)["']/g)].map(([, field]) => field),
    }));
  });
  // Search for options only from the last table on, because the bundle starts with Convex's library code.
  const options = source.slice(starts.at(-1)?.at ?? 0);
  return {
    tables: starts.map(({ table }) => table),
    indexes,
    schemaValidation: !/schemaValidation\s*:\s*(?:false|!1)/.test(options),
  };
}

export interface IndexChange {
  readonly added: readonly DeclaredIndex[];
  readonly removed: readonly DeclaredIndex[];
}

/** Compares two lists of indexes. An index whose fields changed counts as both removed and added. */
export function diffIndexes(before: readonly DeclaredIndex[], after: readonly DeclaredIndex[]): IndexChange {
  const key = ({ name, fields }: DeclaredIndex) => JSON.stringify([name, fields]);
  const [had, has] = [new Set(before.map(key)), new Set(after.map(key))];
  return {
    added: after.filter((index) => !had.has(key(index))),
    removed: before.filter((index) => !has.has(key(index))),
  };
}
