/** Rewrites the commit times in a real Postgres's WAL, to simulate what only a clock or a race produces. */
import { readFileSync, writeFileSync } from "node:fs";

function crc32c(bytes: Buffer): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}

/** Adds `ms` to the commits on a segment's first page. The offsets are those of XLogRecord. @returns their number */
export function shiftCommitTimes(segment: string, ms: number): number {
  const wal = readFileSync(segment);
  let commits = 0;
  for (let offset = 40; wal.readUInt32LE(offset) > 0; offset += Math.ceil(wal.readUInt32LE(offset) / 8) * 8) {
    const record = wal.subarray(offset, offset + wal.readUInt32LE(offset));
    if (record[17] !== 1 || (record[16] & 0x70) !== 0) continue;
    record.writeBigInt64LE(record.readBigInt64LE(26) + BigInt(ms * 1_000), 26);
    record.writeUInt32LE(crc32c(Buffer.concat([record.subarray(24), record.subarray(0, 20)])), 20);
    commits++;
  }
  writeFileSync(segment, wal);
  return commits;
}
