/** Scripts that run psql on the legacy host. */
import { hereDocument, quoteShellWord } from "../../../contracts/shell";
import { IMPORT_LOGIN_SHELL_PATH_SCRIPT } from "./shell";
import { isDryRun } from "../../command/write-guard";

/** Session settings that fix the output format, so that row hashes are comparable between Postgres servers. */
const SESSION_OPTIONS =
  "-c timezone=UTC -c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=1 -c bytea_output=hex";

/** Wraps a script to run in bash with the PATH of the user's login shell, which includes Homebrew's programs. */
export const wrapInBash = (body: string): string =>
  `${IMPORT_LOGIN_SHELL_PATH_SCRIPT}\nbash ${hereDocument("GVFX_END_OF_BASH", `set -euo pipefail\n${body}`)}`;

export const PSQL_COMMAND = "psql -XAtqw -v ON_ERROR_STOP=1 -v VERBOSITY=terse";

/** Returns libpq options. In a dry run they make Postgres itself refuse a write, even in SQL that is marked as a read. */
const sessionOptions = (): string => `${SESSION_OPTIONS}${isDryRun() ? " -c default_transaction_read_only=on" : ""}`;

/**
 * Returns an `export` command that points Postgres client programs at a database.
 * @param variables from `formatLibpqEnvAssignments`
 */
export const libpqExportCommand = (variables: string): string =>
  `export ${variables} PGOPTIONS=${quoteShellWord(sessionOptions())} PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=15`;

export const buildPsqlScript = (variables: string, sql: string): string =>
  `${libpqExportCommand(variables)}\n${PSQL_COMMAND} ${hereDocument("GVFX_END_OF_SQL", sql)}`;

/** Queries a database from the legacy host. @param url postgres://… */
export const buildSqlQueryScript = (url: string, sql: string): string =>
  wrapInBash(buildPsqlScript(formatLibpqEnvAssignments(url), sql));

/** Converts a Postgres URL to shell-quoted libpq variable assignments. @throws Error when it is not a Postgres URL */
export function formatLibpqEnvAssignments(url: string): string {
  if (!URL.canParse(url) || !/^postgres(ql)?:$/.test(new URL(url).protocol))
    throw new Error("TIMESCALE_URL is not a Postgres URL (postgres://user:password@host:port/database)");
  const { hostname, port, username, password, pathname, searchParams } = new URL(url);
  const values: Readonly<Record<string, string>> = {
    PGHOST: hostname,
    PGPORT: port || "5432",
    PGUSER: decodeURIComponent(username),
    PGPASSWORD: decodeURIComponent(password),
    PGDATABASE: decodeURIComponent(pathname.slice(1)),
    ...(searchParams.get("sslmode") ? { PGSSLMODE: searchParams.get("sslmode")! } : {}),
  };
  return Object.entries(values)
    .map(([name, value]) => `${name}=${quoteShellWord(value)}`)
    .join(" ");
}

/** Returns whether a query failed because a table does not exist. psql's terse errors omit the SQLSTATE. */
export const isUndefinedTable = ({ message }: Error): boolean => /relation "\w+" does not exist/.test(message);

export interface SqlDatabase {
  /** Description of the database, for messages. */
  readonly address: string;
  /** Runs SQL with psql. @returns one line per row, with columns separated by "|" */
  query(sql: string): Promise<readonly string[]>;
}
