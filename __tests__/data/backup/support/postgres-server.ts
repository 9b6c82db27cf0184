/** Runs a real Postgres in a temporary folder, with the settings of the platform's Postgres job. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HBA, ROLE_SETUP_SCRIPT } from "../../../../constructs/jobs/postgres";

const PROGRAMS = ["initdb", "postgres", "psql", "pg_basebackup", "pg_verifybackup", "pg_controldata"];

/** PATH that includes the Postgres server programs, which Debian installs in a separate folder per version. */
export const POSTGRES_PATH = ["18", "17", "16", "15"]
  .map((version) => `/usr/lib/postgresql/${version}/bin`)
  .join(":")
  .concat(":", process.env.PATH ?? "");

const isOnPath = (program: string) =>
  spawnSync("sh", ["-c", `command -v ${program}`], { env: { PATH: POSTGRES_PATH } }).status === 0;

/** Returns the reason why Postgres tests cannot run on this machine, or undefined if they can. */
export function postgresMissing(): string | undefined {
  const missing = PROGRAMS.filter((program) => !isOnPath(program));
  if (missing.length > 0) return `${missing.join(", ")} not found`;
  return process.getuid?.() === 0 && spawnSync("id", ["postgres"]).status !== 0
    ? "root may not run Postgres, and there is no user postgres"
    : undefined;
}

export async function freePort(): Promise<number> {
  return new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const { port } = server.address() as { port: number };
      server.close(() => resolve(port));
    });
  });
}

export class PostgresServer {
  private child: ChildProcess | undefined;
  private constructor(
    readonly root: string,
    readonly data: string,
    readonly port: number,
    private readonly owner: { uid?: number; gid?: number },
    private readonly args: readonly string[],
  ) {}

  /**
   * Initializes a Postgres cluster and starts it.
   * @param args additional command-line arguments for the server
   */
  static async create(args: readonly string[] = [], initdbArgs: readonly string[] = []): Promise<PostgresServer> {
    const root = mkdtempSync(join(tmpdir(), "gvfx-postgres-"));
    const owner = process.getuid?.() === 0 ? { uid: postgresAccountId("-u"), gid: postgresAccountId("-g") } : {};
    const server = new PostgresServer(root, join(root, "data"), await freePort(), owner, args);
    chmodSync(root, 0o755);
    mkdirSync(server.data, { mode: 0o700 });
    writeFileSync(join(root, "password"), "superuser-secret\n", { mode: 0o644 });
    writeFileSync(join(root, "pg_hba.conf"), HBA);
    if (owner.uid !== undefined) for (const path of [root, server.data]) chownSync(path, owner.uid, owner.gid!);
    server.runOrThrow("initdb", [
      "-D",
      server.data,
      "-U",
      "postgres",
      `--pwfile=${root}/password`,
      "--auth-local=trust",
      "--auth-host=scram-sha-256",
      "-E",
      "UTF8",
      "--no-sync",
      ...initdbArgs,
    ]);
    await server.start(server.data);
    return server;
  }

  /** Starts a second server with the same settings on a restored data folder. */
  async startOnFolder(folder: string): Promise<PostgresServer> {
    spawnSync("chown", ["-R", `${this.owner.uid ?? ""}`, folder]);
    chmodSync(folder, 0o700);
    const other = new PostgresServer(this.root, folder, await freePort(), this.owner, this.args);
    await other.start(folder);
    return other;
  }

  async start(folder: string = this.data): Promise<void> {
    const stderrChunks: string[] = [];
    this.child = spawn(
      "postgres",
      [
        "-D",
        folder,
        "-p",
        String(this.port),
        "-c",
        "listen_addresses=127.0.0.1",
        "-c",
        `unix_socket_directories=${this.root}`,
        "-c",
        `hba_file=${this.root}/pg_hba.conf`,
        "-c",
        "fsync=off",
        ...this.args,
      ],
      { ...this.owner, env: { PATH: POSTGRES_PATH }, stdio: ["ignore", "ignore", "pipe"] },
    );
    this.child.stderr!.setEncoding("utf8").on("data", (text: string) => stderrChunks.push(text));
    for (let tries = 0; tries < 300; tries++) {
      if (this.child.exitCode !== null) throw new Error(stderrChunks.join(""));
      if (
        spawnSync("psql", ["-h", this.root, "-p", String(this.port), "-U", "postgres", "-qAtc", "select 1"], {
          env: { PATH: POSTGRES_PATH },
        }).status === 0
      )
        return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    throw new Error(stderrChunks.join(""));
  }

  /** Runs SQL as the superuser over the Unix socket, and returns the output. */
  sql(text: string, database = "postgres"): string {
    return this.psql(database, "-c", text);
  }

  /** Like `sql`, for text with psql's backslash commands. */
  script(text: string, database: string): string {
    writeFileSync(join(this.root, "script.sql"), text, { mode: 0o644 });
    return this.psql(database, "-f", join(this.root, "script.sql"));
  }

  private psql(database: string, ...args: string[]): string {
    const server = ["-h", this.root, "-p", String(this.port), "-U", "postgres", "-d", database];
    return this.runOrThrow("psql", [...server, "-v", "ON_ERROR_STOP=1", "-qAt", ...args]);
  }

  /** Creates the roles and databases by running the Postgres job's script. */
  createRoles(
    passwords: Readonly<Record<"CONVEX_DB_PASSWORD" | "APP_DB_PASSWORD" | "BACKUP_DB_PASSWORD", string>>,
  ): void {
    this.runOrThrow("bash", ["-c", ROLE_SETUP_SCRIPT], {
      PGHOST: "127.0.0.1",
      PGPORT: String(this.port),
      PGUSER: "postgres",
      PGDATABASE: "postgres",
      CONVEX_DATABASE: "tv_goldviewfx",
      POSTGRES_PASSWORD: "superuser-secret",
      ...passwords,
    });
  }

  private runOrThrow(program: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): string {
    const { status, stdout, stderr } = spawnSync(program, args, {
      ...this.owner,
      env: { PATH: POSTGRES_PATH, LC_ALL: "C", ...env },
      encoding: "utf8",
    });
    if (status !== 0) throw new Error(`${program}: ${stderr}`);
    return stdout.trim();
  }

  /** Stops the server. SIGQUIT leaves the data folder in the same state as a crash. */
  async stop(signal: "SIGINT" | "SIGQUIT" = "SIGINT"): Promise<void> {
    const { child } = this;
    if (!child || child.exitCode !== null) return;
    await new Promise((resolve) => {
      child.once("exit", resolve);
      child.kill(signal);
    });
  }

  async destroy(): Promise<void> {
    await this.stop();
    rmSync(this.root, { recursive: true, force: true });
  }
}

function postgresAccountId(flag: "-u" | "-g"): number {
  return Number(spawnSync("id", [flag, "postgres"], { encoding: "utf8" }).stdout);
}
