/** A real Postgres on a clock that the benchmark moves forward, under a fraction of the app's writes. */
import { execFile } from "node:child_process";
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { APP_DATABASE, BACKUP_ROLE, toConvexDatabaseName, walArguments } from "../../../../constructs/jobs/postgres";
import { REFERENCE_WRITE_RATES } from "../../../../contracts/disk-forecast";
import { quoteShellWord } from "../../../../contracts/shell";
import { parseFingerprint, type TableFingerprint } from "../../../../runtime/restore/fingerprint";
import { SERVER_IDENTITY_SQL, TABLE_FINGERPRINTS_SQL } from "../../../../contracts/fingerprint-sql";
import { environment } from "../../../jobs/support/example-environment";
import { POSTGRES_BIN as DEBIAN_POSTGRES_BIN } from "../../restore/support/backup-fixture";
import { MARKET_DATA_SQL, TRIM_KEEPS_DAYS } from "./guide";

export const DAY_MS = 86_400_000;
export const POSTGRES_BIN = process.env.POSTGRES_BIN ?? DEBIAN_POSTGRES_BIN;
const LIBFAKETIME = `/usr/lib/${machine()}-linux-gnu/faketime/libfaketime.so.1`;
const AS_OWNER = process.getuid?.() === 0 ? "setpriv --reuid=postgres --regid=postgres --clear-groups" : "";

export class AcceleratedDatabase {
  /** Folder of the server's socket, log and data. */
  readonly folder: string;
  /** Shell prefix that runs a program on the accelerated clock. */
  readonly onClock: string;
  private offsetSeconds = 0;

  /** @param scale the divisor of the app's write rates */
  constructor(
    private readonly root: string,
    private readonly scale: number,
    private writtenUntil: number,
  ) {
    if (!POSTGRES_BIN || !existsSync(LIBFAKETIME))
      throw new Error("the benchmark needs Postgres and libfaketime.\nFix: apt-get install postgresql libfaketime");
    this.folder = join(root, "postgres");
    this.onClock = `env LD_PRELOAD=${LIBFAKETIME} FAKETIME_TIMESTAMP_FILE=${root}/clock FAKETIME_NO_CACHE=1 DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1`;
    this.setClock(writtenUntil);
  }

  readonly now = (): number => Date.now() + this.offsetSeconds * 1000;

  /** Starts the server with as much history as a trim keeps. WAL segments are smallest, to suit the scale. */
  async start(): Promise<void> {
    const convex = toConvexDatabaseName(environment.dataPlane.convexInstance);
    const options = `-k ${this.folder} -c listen_addresses= -c fsync=off -c max_wal_size=1GB ${walArguments(environment.dataPlane.backup.maxSlotWal).join(" ")}`;
    await this.sh(`install -d -m 700 ${AS_OWNER && "-o postgres"} ${this.folder}
      ${AS_OWNER} initdb -U postgres -A trust -E UTF8 --data-checksums --wal-segsize=1 --no-sync
      ${AS_OWNER} ${this.onClock} pg_ctl -l ${this.folder}/log -o '${options}' start
      createuser --replication ${BACKUP_ROLE}; createdb ${APP_DATABASE}; createdb ${convex}`);
    // At this scale, the templates would be two fifths of the files.
    await this.sql("UPDATE pg_database SET datistemplate = false; DROP DATABASE template0; DROP DATABASE template1");
    await this.sql(
      `CREATE TABLE tables AS SELECT '_storage' AS name, 1 AS number, 1 AS relation;
       CREATE TABLE documents_1 (id text PRIMARY KEY, creation_time float8, doc json)`,
      convex,
    );
    await this.sql(
      `${MARKET_DATA_SQL} ${this.ingest(this.writtenUntil - TRIM_KEEPS_DAYS * DAY_MS, this.writtenUntil)} VACUUM; CHECKPOINT`,
    );
  }

  async stop(): Promise<void> {
    if (existsSync(join(this.folder, "data/postmaster.pid"))) await this.sh(`${AS_OWNER} pg_ctl -m fast stop`);
  }

  /** Moves the clock forward to `time`, and writes the rows and the WAL that are due by then. */
  async writeUntil(time: number): Promise<void> {
    if (time > this.now()) this.setClock(time);
    const [since, until] = [this.writtenUntil, this.now()];
    this.writtenUntil = until;
    const walBytes = Math.round((((until - since) / DAY_MS) * REFERENCE_WRITE_RATES.walPerDay.bytes) / this.scale);
    await this.sql(`SELECT pg_current_wal_insert_lsn() + ${walBytes} AS due \\gset
      ${this.ingest(since, until)} CALL update_candles(:'due')`);
  }

  async fingerprint(): Promise<readonly TableFingerprint[]> {
    return parseFingerprint((await this.sql(SERVER_IDENTITY_SQL + TABLE_FINGERPRINTS_SQL)).split("\n")).tables;
  }

  sql(text: string, database = APP_DATABASE): Promise<string> {
    return this.sh(`printf '%s\\n' ${quoteShellWord(text)} | psql -XqAt -v ON_ERROR_STOP=1 ${database}`);
  }

  async sh(script: string): Promise<string> {
    const PATH = `${POSTGRES_BIN}:${process.env.PATH}`;
    const env = { PATH, TZ: "UTC", PGHOST: this.folder, PGUSER: "postgres", PGDATA: join(this.folder, "data") };
    return (await promisify(execFile)("sh", ["-ec", script], { env, cwd: this.root })).stdout.trim();
  }

  /** The worker flushes once a second. */
  private ingest(since: number, until: number): string {
    return `CALL ingest(${since / 1000}, ${until / 1000}, ${this.scale});`;
  }

  private setClock(time: number): void {
    this.offsetSeconds = Math.ceil((time - Date.now()) / 1000);
    replaceFile(join(this.root, "clock"), String(this.offsetSeconds));
  }
}

export function replaceFile(file: string, line: string): void {
  writeFileSync(`${file}.bench`, `${line}\n`);
  renameSync(`${file}.bench`, file);
}
