/** The tables of a generated data set. Together they contain every Convex value type. */
import { serializeFields, serializeFloat, type DatasetValue } from "./notation";
import { SeededRandom, randomId } from "./random";

export interface DatasetTable {
  readonly name: string;
  readonly number: number;
  /** This table's fraction of the data set's document bytes. */
  readonly share: number;
  /** Minimum number of documents, regardless of the data set's size. */
  readonly minDocuments: number;
  document(
    random: SeededRandom,
    index: number,
    ids: { readonly id: string; readonly creationTime: string; readonly file: string | undefined },
  ): string;
}

const SAMPLE_STRINGS = [
  "",
  "gold",
  "Ω≈ç√∫ 金本位 🥇🏅",
  'a "quoted" \\ back\\slash',
  "line\nbreak\ttab\r\b\f",
  "\u0000\u001f\u007f\u2028\u2029",
  "𝒳 \u{10ffff}",
  "é and e\u0301",
  "null",
  "1.0",
  "NaN",
  "ﷺ".repeat(20),
];
const SAMPLE_FLOATS = [
  0,
  -0,
  1,
  -1,
  1.5,
  0.1 + 0.2,
  1e16,
  1e21,
  1e300,
  1.7976931348623157e308,
  5e-324,
  1e-7,
  123456789012345680,
  -2.5e-9,
  NaN,
  Infinity,
  -Infinity,
  9007199254740992,
  2400.0,
];
const SAMPLE_INTEGERS = [
  0n,
  1n,
  -1n,
  9007199254740993n,
  -9007199254740993n,
  9223372036854775807n,
  -9223372036854775808n,
  1234567890123456789n,
];
export const DATASET_TRADING_PAIRS = ["BTC-USDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "ALGO-USDT", "XAUTUSDT"];

function generateBytes(random: SeededRandom, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => random.next() & 255);
}

/**
 * Returns a document with one field of each value type. The values rotate with `index`, so that every sample value
 * occurs.
 */
function generateAllValueTypes(random: SeededRandom, index: number): Record<string, DatasetValue> {
  return {
    nothing: null,
    yes: index % 2 === 0,
    text: SAMPLE_STRINGS[index % SAMPLE_STRINGS.length],
    float: SAMPLE_FLOATS[index % SAMPLE_FLOATS.length],
    integer:
      index % 3 === 0
        ? BigInt.asIntN(64, (BigInt(random.next()) << 32n) | BigInt(random.next()))
        : SAMPLE_INTEGERS[index % SAMPLE_INTEGERS.length],
    bytes: generateBytes(random, index % 67),
    list: [
      SAMPLE_FLOATS[(index + 5) % SAMPLE_FLOATS.length],
      SAMPLE_INTEGERS[(index + 3) % SAMPLE_INTEGERS.length],
      SAMPLE_STRINGS[(index + 1) % SAMPLE_STRINGS.length],
      null,
      [],
      {},
    ],
    // Mixes both number types in one field: an integral float must remain a float next to an int64.
    either: index % 2 === 0 ? BigInt(index) : index % 4 === 1 ? index : index + 0.25,
    ...(index % 5 === 0 ? {} : { sometimes: "present" }),
  };
}

function generateNestedValue(random: SeededRandom, index: number, depth: number): DatasetValue {
  if (depth === 0)
    return index % 2 === 0
      ? { leaf: BigInt(index), weight: index / 8 }
      : [index, generateBytes(random, 5), SAMPLE_STRINGS[index % SAMPLE_STRINGS.length]];
  return index % 3 === 0
    ? [generateNestedValue(random, index + 1, depth - 1), null, [[], [BigInt(depth)]]]
    : { below: generateNestedValue(random, index + 1, depth - 1), level: BigInt(depth), empty: {}, Z_first: true };
}

export const DATASET_TABLES: readonly DatasetTable[] = [
  {
    name: "set_kinds",
    number: 10_001,
    share: 0.1,
    minDocuments: 60,
    document: (random, index, { id, creationTime }) =>
      addSystemFields(
        serializeFields(generateAllValueTypes(random, index) as { readonly [field: string]: DatasetValue }),
        id,
        creationTime,
      ),
  },
  {
    name: "set_nested",
    number: 10_002,
    share: 0.1,
    minDocuments: 20,
    document: (random, index, { id, creationTime }) =>
      addSystemFields(
        serializeFields({
          tree: generateNestedValue(random, index, 1 + (index % 12)),
          path: Array.from({ length: index % 5 }, (_, i) => i),
        }),
        id,
        creationTime,
      ),
  },
  {
    name: "set_artifacts",
    number: 10_003,
    share: 0.02,
    minDocuments: 8,
    document: (random, index, { id, creationTime, file }) =>
      addSystemFields(
        serializeFields({
          name: `model ${index}`,
          ...(file === undefined ? {} : { storage_id: file }),
          score: random.next() / 2 ** 32,
        }),
        id,
        creationTime,
      ),
  },
  // An empty table is an edge case for export and import.
  { name: "set_empty", number: 10_004, share: 0, minDocuments: 0, document: () => "" },
  {
    // Most of the data: small documents like the app's market data. Serialized directly, because a 1 GiB data set has
    // three million of them.
    name: "set_ticks",
    number: 10_005,
    share: 0.78,
    minDocuments: 40,
    document: (random, index, { id, creationTime }) => {
      const price = 2_000 + random.below(100_000) / 100;
      return (
        `{"_creationTime":${creationTime},"_id":"${id}","ask":${serializeFloat(price + 0.5)},` +
        `"bid":${serializeFloat(price)},"count":${index},"interval":"1m",` +
        `"open_time":${serializeFloat(1_767_225_600_000 + index * 60_000)},"pair":"${DATASET_TRADING_PAIRS[index % DATASET_TRADING_PAIRS.length]}",` +
        `"source":"bingx","volume":${serializeFloat(random.next() / 1_000)}}`
      );
    },
  },
];

export function addSystemFields(text: string, id: string, creationTime: string): string {
  // Prepending "_creationTime" and "_id" keeps the fields sorted by name: "_" sorts before lowercase letters, and no
  // generated field starts with an uppercase letter.
  return `{"_creationTime":${creationTime},"_id":"${id}",${text.slice(1)}`;
}

/** Generates a table's documents until they fill `size` bytes. Each is a JSON line without its newline. */
export function* generateDocuments(
  table: DatasetTable,
  seed: number,
  size: number,
  files: readonly string[],
): Generator<string> {
  const random = new SeededRandom(seed ^ Math.imul(table.number, 0x9e3779b1));
  let written = 0;
  for (let index = 0; index < table.minDocuments || written < size; index++) {
    if (table.share === 0 && index >= table.minDocuments) return;
    const id = randomId(random, table.number);
    // Make every fourth creation time a whole number, to cover floats that are written like 1767225600000.0.
    const creationTime = serializeFloat(1_767_225_600_000 + index + (index % 4) * 0.25);
    const line = table.document(random, index, {
      id,
      creationTime,
      file: files.length === 0 ? undefined : files[index % files.length],
    });
    written += line.length + 1;
    yield line;
  }
}
