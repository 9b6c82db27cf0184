/**
 * The app's Postgres, moved by pg_dump and pg_restore on the legacy host,
 * which reaches both databases. Passwords go there by standard input and to the
 * programs by environment.
 */
import { quoted } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import type { Side } from "../../../systems/sides";
import type { Timescale } from "../world";
import { inCheckout } from "../../../systems/legacy/shell";
import { inBash, psqlScript, libpqVariables } from "../../../systems/legacy/psql";

type Named = NonNullable<Environment["dataMove"]["timescale"]>;
const PROGRAMS = ["pg_dump", "pg_restore", "psql"] as const;

export interface TimescaleOptions {
  readonly named: Named;
  readonly checkout: string;
  /** TIMESCALE_URL of the legacy processes. */
  readonly sourceUrl: () => Promise<string | undefined>;
  /** TIMESCALE_URL of the platform's. @throws Error when Vault does not give it */
  readonly targetUrl: () => Promise<string>;
  /** Runs a script on the legacy host. */
  readonly run: (script: string) => Promise<readonly string[]>;
}

export function timescale({ named, checkout, sourceUrl, targetUrl, run }: TimescaleOptions): Timescale {
  const bash = (body: string): Promise<readonly string[]> => run(inBash(checkout, body));
  const source = async (): Promise<string> => libpqVariables((await sourceUrl()) ?? "");
  const target = async (): Promise<string> => libpqVariables(await targetUrl());
  const psql = async (side: Side, sql: string): Promise<readonly string[]> =>
    bash(psqlScript(side === "legacy" ? await source() : await target(), sql));
  const tables = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = ${literal(named.schema)} AND c.relkind IN ('r', 'p') AND NOT c.relispartition`;
  const clear = async (): Promise<void> =>
    void (await psql(
      "nomad",
      `SELECT format('DROP TABLE IF EXISTS %I.%I CASCADE', n.nspname, c.relname) FROM ${tables} \\gexec`,
    ));
  /** Drops the tables that the copy brings, and only empties the others: a running API creates its tables once, and fails without them. */
  const makeRoom = async (): Promise<void> => {
    const copied = `ARRAY[${(await psql("legacy", `SELECT c.relname FROM ${tables}`)).map(literal).join(", ")}]::name[]`;
    const verb = `CASE WHEN c.relname = ANY (${copied}) THEN 'DROP TABLE IF EXISTS' ELSE 'TRUNCATE' END`;
    await psql(
      "nomad",
      `SELECT format('%s %I.%I CASCADE', ${verb}, n.nspname, c.relname) FROM ${tables} ORDER BY 1 DESC \\gexec`,
    );
  };
  return {
    targetUrl,
    async check(replace) {
      const problems: string[] = [];
      const url = await sourceUrl();
      const said = url !== undefined && URL.canParse(url) ? new URL(url) : undefined;
      const found = said && `${said.hostname}:${said.port || 5432}/${said.pathname.slice(1)}`;
      const wanted = `${named.host}:${named.port}/${named.database}`;
      if (found !== wanted)
        return [
          `TIMESCALE_URL on the legacy host is of ${found ?? "nothing that is an address"}, ` +
            `and the environment names ${wanted} (dataMove.timescale): another database would be moved than the one in use; ` +
            `correct the one that is wrong`,
        ];
      const missing = await run(
        inCheckout(
          checkout,
          `for program in ${PROGRAMS.join(" ")}; do command -v "$program" >/dev/null || echo "$program"; done`,
        ),
      );
      if (missing.length > 0)
        return [
          `${missing.join(" and ")} ${missing.length > 1 ? "are" : "is"} not on the legacy host, ` +
            `by which the database of TIMESCALE_URL is moved; install postgresql-client there, of the newer server's version`,
        ];
      const ask = async (side: Side, sql: string, what: string): Promise<readonly string[]> =>
        psql(side, sql).catch((error: Error) => {
          problems.push(
            `the ${what} is not reached from the legacy host (${error.message}); ` +
              `see its address and password${side === "nomad" ? ", and whether the tailnet lets that host to the platform's Postgres" : ""}`,
          );
          return [];
        });
      const hypertables = await ask(
        "legacy",
        "SELECT 1 FROM pg_extension WHERE extname = 'timescaledb'",
        "database of TIMESCALE_URL",
      );
      if (hypertables.length > 0)
        problems.push(
          "the database of TIMESCALE_URL has the extension timescaledb, which the platform's Postgres has not: " +
            "its hypertables cannot be restored there; move them to plain tables first",
        );
      // The platform's app makes its tables when it starts: empty ones are in nobody's way.
      const there = await ask(
        "nomad",
        `SELECT format('SELECT %L WHERE EXISTS (SELECT FROM %I.%I)', c.relname, n.nspname, c.relname) FROM ${tables} ORDER BY 1 \\gexec`,
        "platform's database",
      );
      if (there.length > 0 && !replace)
        problems.push(
          `the schema ${named.schema} of the platform's database has rows already (${there.slice(0, 3).join(", ")}${there.length > 3 ? `, ${there.length - 3} more tables` : ""}), which the copy would replace. If they may go (they are kept in a file on the legacy host first): --replace-everything`,
        );
      return problems;
    },
    async copy() {
      const [from, to] = await Promise.all([source(), target()]);
      // A copy that broke off is in one transaction, and one that was done is done again.
      await makeRoom();
      // Variables of a subshell: arguments of env would be seen in the list of processes. By table, so the schema itself is left as it is.
      await bash(`(export ${from}; exec pg_dump --format=custom --table=${quoted(`"${named.schema}".*`)} --no-owner --no-privileges) |
  (export ${to}; exec pg_restore --no-owner --no-privileges --exit-on-error --single-transaction -d "$PGDATABASE")`);
    },
    async fingerprint(side) {
      const lines = await psql(
        side,
        `SELECT format('SELECT %L, count(*), coalesce(sum(hashtextextended(t::text, 0)::numeric), 0) FROM %I.%I t', c.relname, n.nspname, c.relname) FROM ${tables} ORDER BY 1 \\gexec`,
      );
      return new Map(
        lines.map((line) => {
          const [hash, rows, ...name] = line.split("|").reverse();
          return [name.reverse().join("|"), { rows: Number(rows), hash }];
        }),
      );
    },
    async keep(name) {
      const file = `${checkout}/${name}`;
      // Read back before it counts: it is about to be all that there is.
      await bash(`umask 077
export ${await target()}
pg_dump --format=custom --table=${quoted(`"${named.schema}".*`)} --no-owner --no-privileges --file=${quoted(`${file}.part`)}
pg_restore --list ${quoted(`${file}.part`)} >/dev/null
sync
mv -f ${quoted(`${file}.part`)} ${quoted(file)}`);
      return file;
    },
    bringBack: async (name) =>
      void (await bash(
        `export ${await target()}\npg_restore --no-owner --no-privileges --exit-on-error --single-transaction -d "$PGDATABASE" ${quoted(`${checkout}/${name}`)}`,
      )),
    clear,
  };
}

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`;
