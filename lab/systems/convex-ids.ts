/** Builds document IDs for generated Convex snapshots. Convex rejects an ID with a wrong checksum or table number. */

/** Number of the system table that holds the rows of `_storage`. */
export const STORAGE_TABLE_NUMBER = 540;

const CROCKFORD_BASE32 = "0123456789abcdefghjkmnpqrstvwxyz";

/**
 * Encodes a document id: the table number as a varint, the unique bytes, and their Fletcher-16 checksum
 * (get-convex/convex-backend, crates/value/src/id_v6.rs).
 * @param unique 16 bytes that identify the document in its table
 */
export function encodeDocumentId(tableNumber: number, unique: Uint8Array): string {
  let [id, pending, pendingBits, low, high] = ["", 0, 0, 0, 0];
  const write = (byte: number): void => {
    low = (low + byte) & 0xff;
    high = (high + low) & 0xff;
    pending = ((pending << 8) | byte) & 0xfff;
    for (pendingBits += 8; pendingBits >= 5; pendingBits -= 5)
      id += CROCKFORD_BASE32[(pending >> (pendingBits - 5)) & 31];
  };
  for (let rest = tableNumber; rest > 0; rest >>>= 7) write(rest < 0x80 ? rest : (rest & 0x7f) | 0x80);
  unique.forEach(write);
  [low, high].forEach(write);
  return pendingBits === 0 ? id : id + CROCKFORD_BASE32[(pending << (5 - pendingBits)) & 31];
}
