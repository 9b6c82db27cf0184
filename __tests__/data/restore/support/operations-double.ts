/** A restore plan, and a double of its operations. */
import type { InventoryLine } from "../../../../contracts/backup";
import type { DatabaseVerificationResult } from "../../../../runtime/restore/database";
import type { RestoreOperations } from "../../../../scripts/data/restore/operations";
import { planRestore } from "../../../../scripts/data/restore/plan/plan";
import type { RestoreMode, RestorePlan } from "../../../../scripts/data/restore/types";
import { facts, manifest, request } from "./facts";

const SHA = "ab".repeat(32);
export const INVENTORY: InventoryLine[] = [{ bucket: "convex-files", key: "instance/u-1", size: 5, sha256: SHA }];
export const FINGERPRINT: DatabaseVerificationResult = {
  corruption: [],
  unreadable: [],
  checksums: true,
  version: "17.6",
  systemIdentifier: "7712350902180618115",
  databases: ["gvfx", "postgres", "tv_goldviewfx"],
  tables: [{ name: "tv_goldviewfx.public.documents_1", rows: 1, hash: "aa" }],
  layout: "double",
  convex: [{ name: "bingx_trades", rows: 7, hash: "bb" }],
  references: [{ table: "_storage", id: "k1", bucket: "convex-files", key: "u-1", sha256: SHA, size: 5 }],
};

export const plan = (mode: RestoreMode): RestorePlan =>
  (
    planRestore(facts(), request({ mode, target: mode === "rehearse" ? "server-2" : "server-1" })) as {
      plan: RestorePlan;
    }
  ).plan;

/** Restore operations that all succeed, unless a test overrides them. */
export class OperationsDouble implements RestoreOperations {
  readonly done: string[] = [];
  running = true;
  data = "old";
  constructor(
    private readonly changes: Partial<RestoreOperations> = {},
    private readonly failAt?: string,
  ) {}
  private async do<T>(name: string, value: T): Promise<T> {
    if (name === this.failAt) throw new Error(`${name} failed`);
    this.done.push(name);
    return value;
  }
  pull = () => this.do("pull", undefined);
  fetch = async (_step: unknown, onBytes: (count: number) => void) => (onBytes(3), this.do("fetch", undefined));
  checkFiles = () =>
    this.changes.checkFiles?.() ??
    this.do("check-files", { manifest: manifest(), inventory: INVENTORY, problems: [] as string[] });
  checkStream = () =>
    this.do("check-stream", { lsn: undefined, lastCommit: undefined, inventory: INVENTORY, mirrored: 0 });
  verifyDatabase = () => this.changes.verifyDatabase?.() ?? this.do("prove-database", FINGERPRINT);
  loadObjects = (proof: Parameters<RestoreOperations["loadObjects"]>[0]) =>
    this.changes.loadObjects?.(proof) ?? this.do("load-objects", [] as string[]);
  markVerified = () => this.do("mark-proven", undefined);
  stopBackups = () => this.do("stop-backups", [] as string[]);
  stopJobs = async () => (await this.do("stop-jobs", undefined), void (this.running = false));
  volumeUsers = () => this.changes.volumeUsers?.() ?? this.do("prove-idle", [] as string[]);
  swap = async () => {
    if (this.running) throw new Error("swapped under a running server");
    await this.do("swap", undefined);
    this.data = "restored";
  };
  startJobs = async () => (await this.do("start-jobs", undefined), void (this.running = true));
  remove = () => this.do("remove", undefined);
  cleanUp = () => this.do("clean-up", undefined);
}
