/**
 * Lease that allows only one Convex backend to write to a database. As in Convex's crates/postgres/src/lib.rs, the
 * backend with the latest start time, by its own clock, holds the lease.
 */
import type { TransactionalSqlDatabase, SqlExecutor } from "./sql";

/** Thrown when another backend has acquired the lease, so this backend must stop. */
export class LeaseLost extends Error {
  override readonly name = "LeaseLost";
}

/**
 * Returns the Unix time in microseconds. The real backend uses nanoseconds, which exceed JavaScript's safe integers.
 */
const nowMicroseconds = (): bigint => BigInt(Math.round((performance.timeOrigin + performance.now()) * 1_000));

export class DatabaseWriterLease {
  private constructor(
    private readonly number: bigint,
    private readonly lockClause: string,
  ) {}

  /**
   * Acquires the lease from its current holder, after that holder's writes in flight have finished.
   * @throws Error if this machine's clock is behind the last holder's timestamp; retry once it has caught up
   */
  static async acquire(db: TransactionalSqlDatabase, now = nowMicroseconds()): Promise<DatabaseWriterLease> {
    const number = await db.transaction(async (sql) => {
      await sql.all(
        "CREATE TABLE IF NOT EXISTS lease (one integer PRIMARY KEY CHECK (one = 1), number bigint NOT NULL)",
      );
      await sql.all("INSERT INTO lease VALUES (1, 0) ON CONFLICT DO NOTHING");
      const [row] = await sql.all(`UPDATE lease SET number = ${now} WHERE number < ${now} RETURNING number`);
      if (!row) throw new Error("failed to acquire lease: Already acquired with higher timestamp");
      return now;
    });
    // FOR SHARE locks the lease row until a write commits, so no other backend can acquire it meanwhile. SQLite locks
    // the whole file.
    return new DatabaseWriterLease(number, db.dialect.json === "json" ? " FOR SHARE" : "");
  }

  /** Verifies that this backend holds the lease, and locks it for the transaction. @throws LeaseLost */
  async assertHeld(sql: SqlExecutor): Promise<void> {
    const [row] = await sql.all(`SELECT number FROM lease${this.lockClause}`);
    if (BigInt(row.number as string | number) !== this.number)
      throw new LeaseLost(`lease ${this.number} of this backend was taken by a newer one (${String(row.number)})`);
  }
}
