/**
 * Runs runtime/wal-receiver.sh with its job's environment variables in a temporary folder. It reaches Postgres through
 * a TCP proxy that tests can stall.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backupStreamJob } from "../../../../constructs/jobs/backup-stream";
import { BACKUP_ROLE } from "../../../../constructs/jobs/postgres";
import {
  CURRENT_STREAM_FILE,
  STREAM_FILES,
  streamRecoveryPointSchema,
  type StreamRecoveryPoint,
} from "../../../../contracts/backup-stream";
import { environment, pinned } from "../../../jobs/support/example-environment";
import { POSTGRES_PATH } from "./postgres-server";
import { waitUntil } from "../../../support/wait";

export const BACKUP_PASSWORD = "backup-secret";
const [TASK] = backupStreamJob(environment, pinned).group.tasks;

export class WalReceiver {
  private readonly root = mkdtempSync(join(tmpdir(), "gvfx-wal-"));
  readonly streams = join(this.root, "stream");
  log = "";
  private child: ChildProcess | undefined;
  private readonly sockets = new Set<Socket>();
  private readonly proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: this.port, host: "127.0.0.1", noDelay: true });
    for (const [from, to] of [
      [client, server],
      [server, client],
    ]) {
      this.sockets.add(from);
      from.on("error", () => to.destroy()).pipe(to);
    }
  });

  /** @param port the Postgres port to which the proxy forwards new connections */
  constructor(public port: number) {
    writeFileSync(join(this.root, "script"), TASK.templates!.at(-1)!.data);
    // Install a fake `df` that prints the configured free space in POSIX format.
    mkdirSync(join(this.root, "bin"));
    writeFileSync(join(this.root, "bin/df"), `#!/bin/sh\nexec cat '${this.root}/df'\n`, { mode: 0o755 });
    this.setFreeSpace(100_000);
  }

  /** @param direct connects without the proxy, and with production's timeout */
  async start({ direct = false } = {}): Promise<void> {
    if (!this.proxy.listening) await once(this.proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = direct ? this : (this.proxy.address() as AddressInfo);
    this.child = spawn("bash", [join(this.root, "script")], {
      env: {
        ...TASK.env,
        PATH: `${this.root}/bin:${POSTGRES_PATH}`,
        TMPDIR: this.root,
        POSTGRES_SERVER: `host=127.0.0.1 port=${port} user=${BACKUP_ROLE}`,
        BACKUP_DB_PASSWORD: BACKUP_PASSWORD,
        STREAMS_FOLDER: this.streams,
        ...(!direct && { TIMEOUT_SECONDS: "3" }),
      },
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.child.stderr!.setEncoding("utf8").on("data", (text: string) => (this.log += text));
  }

  async stop(): Promise<void> {
    if (!this.child || this.child.exitCode !== null) return;
    this.child.kill("SIGTERM");
    await once(this.child, "exit");
  }

  async destroy(): Promise<void> {
    await this.stop();
    for (const socket of this.sockets) socket.destroy();
    this.proxy.close();
    rmSync(this.root, { recursive: true, force: true });
  }

  /** Stalls all open connections without closing them, as when a node loses power. */
  hangConnections(): void {
    for (const socket of this.sockets) socket.unpipe().pause();
  }

  setFreeSpace(mib: number): void {
    const head = "Filesystem 1024-blocks Used Available Capacity Mounted on";
    replaceFile(join(this.root, "df"), `${head}\n/dev/sda1 999999999 1 ${mib * 1024} 1% /\n`);
  }

  read(...path: string[]): string | undefined {
    const file = join(this.streams, ...path);
    return existsSync(file) ? readFileSync(file, "utf8").trim() : undefined;
  }

  get current(): string {
    return this.read(CURRENT_STREAM_FILE) ?? "none";
  }

  mark(stream = this.current): StreamRecoveryPoint | undefined {
    const text = this.read(stream, STREAM_FILES.mark);
    return text === undefined ? undefined : streamRecoveryPointSchema.parse(JSON.parse(text));
  }

  /** Writes `time` to the current stream's `objects-until`, as the object mirror would. */
  writeObjectsUntil(time: string): void {
    if (this.current !== "none") replaceFile(join(this.streams, this.current, STREAM_FILES.objectsUntil), `${time}\n`);
  }

  /** Waits until the stream's recovery point reaches the time of this call. */
  async waitForNextMark(): Promise<StreamRecoveryPoint> {
    const time = new Date().toISOString();
    await this.waitUntil("a mark", () => {
      this.writeObjectsUntil(time);
      return this.mark()?.time === time;
    });
    return this.mark()!;
  }

  async waitUntil(what: string, condition: () => boolean): Promise<void> {
    await waitUntil(condition, () => `${what}\n${this.log}`, { ms: 30_000, everyMs: 50 });
  }
}

function replaceFile(file: string, text: string): void {
  writeFileSync(`${file}.test`, text);
  renameSync(`${file}.test`, file);
}
