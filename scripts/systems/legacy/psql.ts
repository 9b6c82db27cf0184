/** Scripts that run psql on the legacy host. */
import { quoted } from "../../../contracts/shell";
import { LOGIN_PATH } from "./shell";

/** Rows read alike in both: a hash over their text must not depend on a server's settings. */
const OPTIONS =
  "-c timezone=UTC -c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=1 -c bytea_output=hex";

/** With the PATH of the user's login shell, where Homebrew's programs are. */
export const inBash = (body: string): string =>
  `${LOGIN_PATH}\nbash <<'GVFX_END_OF_BASH'\nset -euo pipefail\n${body}\nGVFX_END_OF_BASH`;

export const PSQL = "psql -XAtqw -v ON_ERROR_STOP=1 -v VERBOSITY=terse";

/** Points the Postgres programs at a database. @param variables from `libpqVariables` */
export const exportConnection = (variables: string): string =>
  `export ${variables} PGOPTIONS=${quoted(OPTIONS)} PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=15`;

export const psqlScript = (variables: string, sql: string): string =>
  `${exportConnection(variables)}\n${PSQL} <<'GVFX_END_OF_SQL'\n${sql}\nGVFX_END_OF_SQL`;

/** Queries a database from the legacy host. @param url postgres://… */
export const queryScript = (url: string, sql: string): string => inBash(psqlScript(libpqVariables(url), sql));

/** As libpq's variables, quoted for a shell. @throws Error when it is no address of a database */
export function libpqVariables(url: string): string {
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
    .map(([name, value]) => `${name}=${quoted(value)}`)
    .join(" ");
}

export interface SqlDatabase {
  /** For messages. */
  readonly address: string;
  /** @returns lines, their columns divided by "|" */
  query(sql: string): Promise<readonly string[]>;
}
