/**
 * Copies the app's Postgres database by running pg_dump and psql on the legacy host, which can reach both servers.
 * Passwords are sent to the host on standard input, and to the programs in environment variables.
 */
import { unescape } from "node:querystring";
import { quoteShellWord } from "../../../contracts/shell";
import { quoteSqlIdentifier, quoteSqlLiteral } from "../../../contracts/sql";
import type { Environment } from "../../../environments/schema";
import { allowInDryRun, isDryRun } from "../../../scripts/command/write-guard";
import type { CutoverSide } from "../../../scripts/systems/sides";
import type { TimescaleMover } from "../clients";
import { createCheckoutScriptRunner, type ScriptRunner } from "../../../scripts/systems/legacy/shell";
import {
  PSQL_COMMAND,
  libpqExportCommand,
  wrapInBash,
  buildPsqlScript,
  formatLibpqEnvAssignments,
} from "../../../scripts/systems/legacy/psql";
import { TIMESCALE_TRIGGER_DDL_PATTERN, readTimescaleDependentObjects } from "./timescale-extension";

type TimescaleSettings = NonNullable<Environment["dataMove"]["timescale"]>;
const REQUIRED_PROGRAMS = ["pg_dump", "pg_restore", "psql"] as const;
/**
 * Postgres `lock_timeout` for the copy. It is limited because the platform API's queries queue behind a statement that
 * waits for a lock.
 */
const LOCK_TIMEOUT = "30s";
const HEX_TABLE_NAME_SQL = "encode(convert_to(c.relname::text, 'UTF8'), 'hex')";
const INSTALL_CLIENT_HINT =
  "apt-get install postgresql-client-17; on macOS: brew install libpq && brew link --force libpq";

interface TimescaleOptions {
  readonly settings: TimescaleSettings;
  readonly checkout: string;
  /** Returns the legacy processes' TIMESCALE_URL. */
  readonly sourceUrl: () => Promise<string | undefined>;
  /**
   * Returns the platform's TIMESCALE_URL.
   * @throws Error if it cannot be read from the secret store
   */
  readonly targetUrl: () => Promise<string>;
  /** Runs a script on the legacy host. */
  readonly run: ScriptRunner;
}

export function createTimescaleMover({
  settings: named,
  checkout,
  sourceUrl,
  targetUrl,
  run,
}: TimescaleOptions): TimescaleMover {
  const bash = (body: string): Promise<readonly string[]> =>
    createCheckoutScriptRunner(run, checkout)(wrapInBash(body));
  const source = async (): Promise<string> => formatLibpqEnvAssignments((await sourceUrl()) ?? "");
  const target = async (): Promise<string> => formatLibpqEnvAssignments(await targetUrl());
  const psql = async (side: CutoverSide, sql: string): Promise<readonly string[]> =>
    bash(buildPsqlScript(side === "legacy" ? await source() : await target(), sql));
  const read = (body: string) => allowInDryRun("read", () => bash(body));
  const select = (side: CutoverSide, sql: string) => allowInDryRun("read", () => psql(side, sql));
  const tables = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = ${quoteSqlLiteral(named.schema)} AND c.relkind IN ('r', 'p') AND NOT c.relispartition`;
  const clear = async (): Promise<void> =>
    void (await psql(
      "nomad",
      `SELECT format('DROP TABLE IF EXISTS %I.%I CASCADE', n.nspname, c.relname) FROM ${tables} \\gexec`,
    ));
  const extensionObjects = () => readTimescaleDependentObjects((sql) => select("legacy", sql), named.schema);
  /**
   * Returns SQL that empties the target database: it drops the tables that the copy recreates, and truncates the
   * others. The others are not dropped, because a running API creates its tables only once, and fails without them.
   */
  const clearTargetSql = async (): Promise<string> => {
    // In hex, a name is safe from the line breaks of psql's output, and from the shell's here-document.
    const names = await psql("legacy", `SELECT ${HEX_TABLE_NAME_SQL} FROM ${tables}`);
    const copied = `ARRAY[${names.map(quoteSqlLiteral).join(", ")}]::text[]`;
    const verb = `CASE WHEN ${HEX_TABLE_NAME_SQL} = ANY (${copied}) THEN 'DROP TABLE IF EXISTS' ELSE 'TRUNCATE' END`;
    return `SELECT format('%s %I.%I CASCADE', ${verb}, n.nspname, c.relname) FROM ${tables} ORDER BY 1 DESC \\gexec`;
  };
  /**
   * Copies the database in one transaction on the target, and commits only after every dump has succeeded. A rehearsal
   * creates the tables without rows, and rolls back.
   */
  const transfer = async (mode: "copy" | "rehearsal"): Promise<void> => {
    const [from, to, clearTarget, { hypertables, views }] = await Promise.all([
      source(),
      target(),
      clearTargetSql(),
      extensionObjects(),
    ]);
    const print = (sql: string): string => `printf '%s\\n' ${quoteShellWord(sql)}`;
    // Select by `--table`, so that the dump does not recreate the schema itself.
    const dump = [
      "pg_dump -w --no-owner --no-privileges",
      `--table=${quoteShellWord(`${quoteSqlIdentifier(named.schema)}.*`)}`,
      ...views.map((name) => `--exclude-table=${quoteShellWord(name)}`),
      ...hypertables.map(({ name }) => `--exclude-table-data=${quoteShellWord(name)}`),
    ].join(" ");
    const rows = [
      `${dump} --section=data`,
      // Copy each hypertable with a SELECT, which reads all of its chunks, including compressed ones.
      ...hypertables.flatMap(({ name, columns }) => [
        print(`COPY ${name} (${columns}) FROM stdin;`),
        `${PSQL_COMMAND} -c ${quoteShellWord(`COPY (SELECT ${columns} FROM ${name}) TO STDOUT`)}`,
        print("\\."),
      ]),
    ];
    // Export the credentials in subshells: as arguments of `env`, they would be visible in the process list.
    await bash(`(
${libpqExportCommand(from)}
${print(`BEGIN; SET client_min_messages = error; SET lock_timeout = '${LOCK_TIMEOUT}';\n${clearTarget}`)}
${dump} --section=pre-data
${mode === "copy" ? rows.join("\n") : ""}
${dump} --section=post-data | LC_ALL=C grep -avE ${quoteShellWord(TIMESCALE_TRIGGER_DDL_PATTERN)}
${print(mode === "copy" ? "COMMIT;" : "ROLLBACK;")}
) </dev/null | (${libpqExportCommand(to)}; exec ${PSQL_COMMAND} >/dev/null)`);
  };
  const rehearse = async (): Promise<string[]> => {
    const [[client], ...servers] = await Promise.all([
      read("pg_dump --version"),
      ...(["legacy", "nomad"] as const).map((side) => select(side, "SHOW server_version")),
    ]);
    // pg_dump must support both servers' versions, because it also backs up the target for an undo.
    const needed = Math.max(...servers.map(([version]) => majorVersion(version)));
    if (!(majorVersion(client) >= needed))
      return [
        `the legacy host has ${client}, which cannot dump a server of version ${needed}. Fix: ${INSTALL_CLIENT_HINT}`,
      ];
    // The rehearsal drops and locks tables until it rolls back. The move's own preflight runs it, before the halt.
    if (isDryRun()) return [];
    return transfer("rehearsal").then(
      () => [],
      (error: Error) => [
        `the schema ${named.schema} of TIMESCALE_URL cannot be created in the platform's database (${error.message}), so the copy would fail while the app is stopped. ` +
          `Fix: check dataMove.timescale.schema, and create in the platform's database what the error names`,
      ],
    );
  };
  return {
    targetUrl,
    leftBehind: async () => (await extensionObjects()).leftBehind,
    async check(replace) {
      const problems: string[] = [];
      const url = await sourceUrl();
      const parsedUrl = url !== undefined && URL.canParse(url) ? new URL(url) : undefined;
      const found =
        parsedUrl && `${parsedUrl.hostname}:${parsedUrl.port || 5432}/${unescape(parsedUrl.pathname.slice(1))}`;
      const wanted = `${named.host}:${named.port}/${named.database}`;
      if (found !== wanted)
        return [
          `TIMESCALE_URL on the legacy host points at ${found ?? "an invalid address"}, ` +
            `but the environment has ${wanted} (dataMove.timescale), so the wrong database would be moved. ` +
            `Fix: correct the one that is wrong`,
        ];
      const missing = await read(
        `for program in ${REQUIRED_PROGRAMS.join(" ")}; do command -v "$program" >/dev/null || echo "$program"; done`,
      );
      if (missing.length > 0)
        return [
          `the login shell on the legacy host does not find ${missing.join(" and ")}, ` +
            `which move${missing.length > 1 ? "" : "s"} the database of TIMESCALE_URL. Fix: ${INSTALL_CLIENT_HINT}`,
        ];
      // Read the target database's URL from the secret store before any query, so that a secret store failure is not
      // reported as an unreachable database.
      await targetUrl();
      const queryOrReport = async (side: CutoverSide, sql: string, what: string): Promise<readonly string[]> =>
        select(side, sql).catch((error: Error) => {
          problems.push(
            `the ${what} is unreachable from the legacy host (${error.message}). ` +
              `Fix: check its address and password${side === "nomad" ? ", and whether the tailnet lets that host reach the platform's Postgres" : ""}`,
          );
          return [];
        });
      const unreadable = await queryOrReport(
        "legacy",
        "SELECT c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = " +
          `${quoteSqlLiteral(named.schema)} AND c.relkind IN ('r', 'p', 'S') AND NOT has_table_privilege(c.oid, ` +
          "'SELECT') ORDER BY 1",
        "database of TIMESCALE_URL",
      );
      if (unreadable.length > 0)
        problems.push(
          `the user of TIMESCALE_URL may not read ${unreadable.join(", ")}, so the copy would fail. Fix: GRANT SELECT on them to that user`,
        );
      // Only tables with rows are a conflict: the platform's app creates empty tables at startup.
      const nonEmptyTables = await queryOrReport(
        "nomad",
        `SELECT format('SELECT %L WHERE EXISTS (SELECT FROM %I.%I)', c.relname, n.nspname, c.relname) FROM ${tables} ORDER BY 1 \\gexec`,
        "platform's database",
      );
      if (problems.length === 0) problems.push(...(await rehearse()));
      if (nonEmptyTables.length > 0 && !replace)
        problems.push(
          `the schema ${named.schema} of the platform's database already has rows ` +
            `(${nonEmptyTables.slice(0, 3).join(", ")}` +
            `${nonEmptyTables.length > 3 ? `, ${nonEmptyTables.length - 3} more tables` : ""}), ` +
            "which the copy would replace. To replace them (they are backed up on the legacy host first): " +
            "--replace-everything",
        );
      return problems;
    },
    async bytes() {
      // Include `_timescaledb_internal`: a hypertable stores its rows in chunk tables in that schema.
      const [bytes] = await select(
        "legacy",
        "SELECT coalesce(sum(pg_table_size(c.oid)), 0) FROM pg_class c JOIN pg_namespace n ON n.oid = " +
          `c.relnamespace WHERE n.nspname IN (${quoteSqlLiteral(named.schema)}, ` +
          "'_timescaledb_internal') AND c.relkind = 'r'",
      );
      if (!/^\d+$/.test(bytes ?? "")) throw new Error("psql did not print the size of the database of TIMESCALE_URL");
      return Number(bytes);
    },
    copy: () => transfer("copy"),
    async fingerprint(side) {
      // `t.*` is always the whole row, while a bare `t` is a column if the table has one of that name. The search path
      // keeps the database's own functions and operators from replacing those of Postgres.
      const lines = await psql(
        side,
        `SET search_path = pg_catalog;
SELECT format('SELECT json_build_array(%L::text, count(*), coalesce(sum(hashtextextended(ROW(t.*)::text, 0)::numeric), 0)::text) ` +
          `FROM %I.%I t', c.relname, n.nspname, c.relname) FROM ${tables} ORDER BY 1 \\gexec`,
      );
      return new Map(
        lines.map((line) => {
          const [name, rows, hash] = JSON.parse(line) as [string, number, string];
          return [name, { rows, hash }];
        }),
      );
    },
    async keep(name) {
      const file = `./${name}`;
      // Verify the dump before renaming it, because it is about to become the only copy of this data.
      await bash(`umask 077
export ${await target()}
pg_dump --format=custom --table=${quoteShellWord(`${quoteSqlIdentifier(named.schema)}.*`)} --no-owner --no-privileges --file=${quoteShellWord(`${file}.part`)}
pg_restore --list ${quoteShellWord(`${file}.part`)} >/dev/null
sync
mv -f ${quoteShellWord(`${file}.part`)} ${quoteShellWord(file)}`);
      return `${checkout}/${name}`;
    },
    bringBack: async (name) =>
      void (await bash(
        `export ${await target()}\npg_restore --no-owner --no-privileges --exit-on-error --single-transaction -d "$PGDATABASE" ${quoteShellWord(`./${name}`)}`,
      )),
    clear,
  };
}

const majorVersion = (text = ""): number => Number(/\d+/.exec(text)?.[0]);
