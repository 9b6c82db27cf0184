/** An in-memory ledger that several executors share, with hooks for killing the active executor. */
import {
  findLedgerHead,
  createNextLedgerEntry,
  parseAndVerifyLedgerEntries,
  type LedgerEntry,
  type LedgerEntryBody,
  type LedgerHead,
} from "../../../../migration/cutover/ledger-entry";
import {
  LedgerConflictError,
  type HeldLedgerLock,
  type CutoverLedger,
  type CompetingLedgerLockHolder,
} from "../../../../migration/cutover/ledger";

export class MemoryLedger implements CutoverLedger {
  readonly texts: string[] = [];
  holder: CompetingLedgerLockHolder | undefined;
  /** Abort it to lose the lock that is held. */
  lost = new AbortController();
  private seconds = 0;
  /** Called before each entry is appended. */
  beforeAppend: (body: LedgerEntryBody) => Promise<void> = async () => undefined;
  /** Called after each entry is appended. */
  afterAppend: (body: LedgerEntryBody) => Promise<void> = async () => undefined;

  entries(): Promise<readonly LedgerEntry[]> {
    return Promise.resolve(parseAndVerifyLedgerEntries(this.texts));
  }

  async append(after: LedgerHead, body: LedgerEntryBody): Promise<LedgerEntry> {
    await this.beforeAppend(body);
    if (findLedgerHead(parseAndVerifyLedgerEntries(this.texts)).hash !== after.hash)
      throw new LedgerConflictError(after.number + 1);
    const entry = createNextLedgerEntry(
      after,
      new Date(Date.UTC(2026, 0, 1, 12, 0, this.seconds++)).toISOString(),
      "operator@laptop",
      body,
    );
    this.texts.push(JSON.stringify(entry));
    await this.afterAppend(body);
    return entry;
  }

  lock(): Promise<HeldLedgerLock | CompetingLedgerLockHolder> {
    if (this.holder) return Promise.resolve(this.holder);
    this.holder = { held: false, who: "operator@laptop, process 1", since: "2026-01-01T12:00:00.000Z" };
    this.lost = new AbortController();
    return Promise.resolve({
      held: true,
      signal: this.lost.signal,
      release: () => Promise.resolve(void (this.holder = undefined)),
    });
  }

  /** Returns one line per entry, for golden transcripts. */
  lines(): string[] {
    return parseAndVerifyLedgerEntries(this.texts).map(({ body }) => {
      switch (body.kind) {
        case "plan":
          return `plan ${body.plan.direction}: ${body.plan.steps.join(" ")}`;
        case "began":
          return `began ${body.step}`;
        case "ended":
          return `ended ${body.step}: ${body.verdict}`;
        case "triggered":
          return `triggered before ${body.step}`;
        case "accepted":
          return `accepted ${body.step}: ${body.reason}`;
        case "finished":
          return "finished";
      }
    });
  }
}
