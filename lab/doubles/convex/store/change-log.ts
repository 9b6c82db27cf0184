/** The recent document changes that `/api/document_deltas` serves. They are kept in memory, without their fields. */
export interface DocumentChange {
  readonly table: string;
  readonly id: string;
  readonly deleted: boolean;
}

const MAX_COMMITS = 1_000;
/** A page ends with the commit that reaches this number of changes. */
const PAGE_CHANGES = 128;

export class ChangeLog {
  private commits: { readonly ts: bigint; readonly changes: readonly DocumentChange[] }[] = [];
  private lastTimestamp = 0n;
  /** The oldest cursor after which no change is missing. */
  private retainedSince = this.nextTimestamp();

  /** Returns a strictly increasing time in Unix nanoseconds. */
  private nextTimestamp(): bigint {
    const now = BigInt(Date.now()) * 1_000_000n;
    this.lastTimestamp = (now > this.lastTimestamp ? now : this.lastTimestamp) + 1n;
    return this.lastTimestamp;
  }

  /** Records the changes of a committed transaction. System tables are omitted. */
  record(committed: readonly DocumentChange[]): void {
    const changes = committed.filter(({ table }) => !table.startsWith("_"));
    if (changes.length > 0) this.commits.push({ ts: this.nextTimestamp(), changes });
    if (this.commits.length > MAX_COMMITS) this.retainedSince = this.commits.shift()!.ts;
  }

  /** Invalidates all cursors, after a write that is not recorded. */
  expire(): void {
    this.commits = [];
    this.retainedSince = this.nextTimestamp();
  }

  /** Returns the page after a cursor as JSON, with exact 64-bit timestamps; undefined if the cursor has expired. */
  serializePage(cursor: bigint): string | undefined {
    if (cursor < this.retainedSince) return undefined;
    const values: string[] = [];
    const serialize = (end: bigint, hasMore: boolean): string =>
      `{"values":[${values.join(",")}],"cursor":${end},"hasMore":${hasMore}}`;
    for (const { ts, changes } of this.commits.filter((commit) => commit.ts > cursor)) {
      for (const { table, id, deleted } of changes)
        values.push(`{"_component":"","_table":"${table}","_ts":${ts},"_deleted":${deleted},"_id":"${id}"}`);
      if (values.length >= PAGE_CHANGES) return serialize(ts, ts !== this.commits.at(-1)!.ts);
    }
    return serialize(this.nextTimestamp(), false);
  }
}
