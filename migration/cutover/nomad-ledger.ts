/**
 * Stores the cutover's ledger in Nomad variables: one create-only variable per entry, and a lock variable that is held
 * during a run.
 */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { CUTOVER_LEDGER_PATH_PREFIX } from "../../contracts/variables";
import { Duration } from "../../contracts/units";
import type { NomadVariablesClient } from "../../scripts/systems/nomad/variables";
import { parseJson } from "../../scripts/command/json";
import {
  createNextLedgerEntry,
  parseAndVerifyLedgerEntries,
  type LedgerEntry,
  type LedgerEntryBody,
  type LedgerHead,
} from "./ledger-entry";
import { replaceFile } from "../../scripts/systems/replace-file";
import { LedgerConflictError, type HeldLedgerLock, type CutoverLedger, type CompetingLedgerLockHolder } from "./ledger";

const ENTRY_PATH_PREFIX = `${CUTOVER_LEDGER_PATH_PREFIX}/entry`;
const LOCK_PATH = `${CUTOVER_LEDGER_PATH_PREFIX}/lock`;
/** Returns the variable path of a ledger entry. The number is padded to six digits, so that paths sort numerically. */
const entryPath = (number: number): string => `${ENTRY_PATH_PREFIX}/${String(number).padStart(6, "0")}`;
/**
 * TTL of the ledger's lock. It outlasts a leader election or a short outage of the operator's network. A dead process's
 * lock is freed after twice the TTL plus `LOCK_DELAY`.
 */
const LOCK_TTL = Duration.seconds(30);
/**
 * How long an expired lock stays unavailable. Nomad's default is 15 s; a short delay is safe because ledger entries are
 * create-only, so a former holder cannot overwrite one.
 */
const LOCK_DELAY = Duration.seconds(1);
const LOCK_RENEW_INTERVAL = Duration.seconds(3);

interface NomadVariableLedgerOptions {
  readonly variables: NomadVariablesClient;
  /**
   * Local folder that stores the lock's id, so that the next run on this machine can immediately release the lock of a
   * killed run.
   */
  readonly folder: string;
  /** The operator, as "user@host". Recorded in each entry and in the lock. */
  readonly by: string;
  /** The current process's id. */
  readonly pid: number;
  /** Returns whether a local process is running. */
  readonly alive: (pid: number) => boolean;
  readonly now?: () => Date;
}

const lockFileSchema = z.object({ id: z.string(), pid: z.number() });

export class NomadVariableLedger implements CutoverLedger {
  private readonly now: () => Date;

  constructor(private readonly options: NomadVariableLedgerOptions) {
    this.now = options.now ?? (() => new Date());
  }

  async entries(): Promise<readonly LedgerEntry[]> {
    const { variables } = this.options;
    return parseAndVerifyLedgerEntries(
      (await variables.readAll(await variables.list(ENTRY_PATH_PREFIX))).map(({ entry }) => entry ?? ""),
    );
  }

  async append(after: LedgerHead, body: LedgerEntryBody): Promise<LedgerEntry> {
    const { variables, by } = this.options;
    const entry = createNextLedgerEntry(after, this.now().toISOString(), by, body);
    const path = entryPath(entry.number);
    const text = JSON.stringify(entry);
    let created: boolean;
    try {
      created = await variables.create(path, {
        number: String(entry.number),
        at: entry.at,
        by,
        kind: body.kind,
        entry: text,
      });
    } catch (error) {
      throw new Error(
        `entry ${entry.number} of the cutover's ledger could not be written, so the last step may not be recorded; ` +
          `it is safe to run the same command again (${(error as Error).message})`,
        { cause: error },
      );
    }
    // If the Nomad variable already exists with this exact entry, treat the write as successful: an earlier attempt
    // stored it, but its response was lost.
    if (created || (await variables.read(path)).entry === text) return entry;
    throw new LedgerConflictError(entry.number);
  }

  async lock(): Promise<HeldLedgerLock | CompetingLedgerLockHolder> {
    const own = await this.acquire();
    if (own) return own;
    const staleLockId = this.findStaleLocalLock();
    if (staleLockId === undefined || !(await this.options.variables.release(LOCK_PATH, staleLockId)))
      return this.readHolder();
    return (await this.acquire()) ?? this.readHolder();
  }

  private async acquire(): Promise<HeldLedgerLock | undefined> {
    const { variables, by, pid } = this.options;
    const id = randomUUID();
    if (
      !(await variables.lock(
        LOCK_PATH,
        { by, pid: String(pid), since: this.now().toISOString() },
        { id, ttl: `${LOCK_TTL.seconds}s`, delay: `${LOCK_DELAY.seconds}s` },
      ))
    )
      return undefined;
    replaceFile(this.lockFilePath(), JSON.stringify({ id, pid }), { secret: true });
    return this.startRenewing(id);
  }

  private startRenewing(id: string): HeldLedgerLock {
    const { variables } = this.options;
    const lost = new AbortController();
    const lose = (): void => {
      clearInterval(timer);
      lost.abort();
    };
    let renewedAt = performance.now();
    const timer = setInterval(() => {
      const began = performance.now();
      void variables.renew(LOCK_PATH, id).then(
        (isRenewed) => (isRenewed ? (renewedAt = began) : lose()),
        // Ignore a failed renewal, as during a Nomad leader election: the next one may succeed.
        () => undefined,
      );
      if (began - renewedAt > LOCK_TTL.milliseconds) lose();
    }, LOCK_RENEW_INTERVAL.milliseconds);
    timer.unref();
    return {
      held: true,
      signal: lost.signal,
      release: async () => {
        clearInterval(timer);
        // If the release fails, the lock expires after its TTL.
        await variables.release(LOCK_PATH, id).catch(() => undefined);
        // The file may already describe the next holder's lock.
        if (this.readLocalLock()?.id === id) rmSync(this.lockFilePath(), { force: true });
      },
    };
  }

  /** Returns the id of a lock that a dead process on this machine left behind, if any. */
  private findStaleLocalLock(): string | undefined {
    const kept = this.readLocalLock();
    return kept && !this.options.alive(kept.pid) ? kept.id : undefined;
  }

  private readLocalLock(): z.infer<typeof lockFileSchema> | undefined {
    return existsSync(this.lockFilePath())
      ? lockFileSchema.safeParse(parseJson(readFileSync(this.lockFilePath(), "utf8"))).data
      : undefined;
  }

  private async readHolder(): Promise<CompetingLedgerLockHolder> {
    const { by = "an unknown operator", pid = "?", since = "" } = await this.options.variables.read(LOCK_PATH);
    return { held: false, who: `${by}, process ${pid}`, since };
  }

  private lockFilePath(): string {
    return join(this.options.folder, "lock.json");
  }
}
