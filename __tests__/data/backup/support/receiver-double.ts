/**
 * A double of gvfx-backup-stream: creates a stream's folder (contracts/backup-stream.ts), and runs a process that
 * advances its recovery point.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { StreamIdentity } from "../../../../contracts/backup-stream";
import { segmentName } from "./restic-task";

const ADVANCE_MARK_SCRIPT = `
const { renameSync, writeFileSync } = require("node:fs");
const file = process.argv[1];
setInterval(() => {
  writeFileSync(file + ".new", JSON.stringify({ time: new Date().toISOString(), lsn: "0/4000100" }));
  renameSync(file + ".new", file);
}, 200);`;

export class ReceiverDouble {
  readonly id = "20260101120000";
  readonly folder: string;
  private readonly process: ChildProcess;

  constructor(volume: string, identity: Partial<StreamIdentity> = {}) {
    this.folder = join(volume, "stream", this.id);
    for (const name of ["wal", "objects"]) mkdirSync(join(this.folder, name), { recursive: true });
    const defaults = { version: 1, systemIdentifier: "7467700000000000001", timeline: 1, startLsn: "0/1000000" };
    this.write("stream.json", JSON.stringify({ ...defaults, id: this.id, ...identity }));
    this.write("mark.json", JSON.stringify({ time: new Date().toISOString(), lsn: "0/4000100" }));
    this.write("../current", `${this.id}\n`);
    for (const segment of [1, 2, 3]) this.write(`wal/${segmentName(segment)}`, `segment ${segment}`);
    this.write(`wal/${segmentName(4)}.partial`, "open");
    this.process = spawn(process.execPath, ["-e", ADVANCE_MARK_SCRIPT, join(this.folder, "mark.json")], {
      stdio: "ignore",
    });
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  addMirroredObject(name: string, secondsAgo = 0): void {
    const at = Date.now() / 1000 - secondsAgo;
    for (const file of [name, `${name}.json`]) {
      this.write(`objects/${file}`, file);
      utimesSync(join(this.folder, "objects", file), at, at);
    }
  }

  async stop(): Promise<void> {
    if (this.process.signalCode === null && this.process.kill()) await once(this.process, "exit");
  }
}
