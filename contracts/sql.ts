/** Writes values into Postgres SQL. A name that a query itself finds is quoted there, with `format('%I')`. */

/** Quotes any text as a string literal, whatever the server's `standard_conforming_strings`. */
export function quoteSqlLiteral(text: string): string {
  return `${text.includes("\\") ? "E" : ""}'${text.replace(/['\\]/g, "$&$&")}'`;
}

/** Quotes any name as an identifier. pg_dump's patterns accept the same form. */
export function quoteSqlIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/**
 * SQL expression for the connection URI of the row of `pg_database`. Unlike the name, it is always one line, and psql
 * cannot mistake it for connection settings.
 */
export const DATABASE_URI_SQL =
  "'postgresql:///' || regexp_replace(encode(convert_to(datname, 'UTF8'), 'hex'), '(?=(..)+$)', '%', 'g')";
