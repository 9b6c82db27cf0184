import { parseBackupListing } from "../../../scripts/data/restore/select/points-listing";
import { formatRange, recoverableRanges, type BackupCatalog } from "../../../runtime/restore/ranges";
import { problem } from "../../command/support/problem";
import { base, id, listing, live, minute, snapshot, streamSnapshot } from "./support/listings";

test("the backup list has only the platform's restic snapshots, newest first, whatever their time zone", () => {
  const { bases } = listing([
    snapshot("a", 120.5),
    { ...snapshot("b", 0), time: "2026-11-26T03:00:00+01:00" },
    snapshot("c", 165),
    { ...snapshot("d", 170), hostname: "somebody" },
    snapshot("e", 175, null),
    streamSnapshot("f", "s1", "c", 180),
  ]);
  expect(bases.map((each) => each.id)).toEqual(["c", "a", "b"].map(id));
});

test("restic output that is not a valid snapshot list is an error, and is not treated as an empty repository", () => {
  const parse = (...lines: string[]) => parseBackupListing(lines, "server-2", "gvfx");
  expect(parse("snapshots null").bases).toEqual([]);
  for (const lines of [[], ["snapshots Fatal: no"], ['snapshots [{"id":"xyz","time":"","hostname":""}]']])
    expect(() => parse(...lines)).toThrow(problem("no-snapshot-list"));
});

test.each<[string, BackupCatalog, [string, number, number][]]>([
  ["backups of earlier releases have none", listing([snapshot("a", 0), snapshot("b", 10)]), []],
  ["a base backup whose stream snapshot is missing has none", listing([base("a", "s1", 0)]), []],
  [
    "the live folder extends the snapshots",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "a", 10)], live("s1", "a", 14)),
    [["s1", 0, 14]],
  ],
  [
    "base backups of one stream join where their WAL meets",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "a", 60), base("b", "s1", 60)], live("s1", "b", 70)),
    [["s1", 0, 70]],
  ],
  [
    "and leave a gap where it does not",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "a", 50), base("b", "s1", 60)], live("s1", "b", 70)),
    [
      ["s1", 60, 70],
      ["s1", 0, 50],
    ],
  ],
  [
    "overlapping histories stay apart",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "a", 50), base("b", "s2", 40)], live("s2", "b", 70)),
    [
      ["s2", 40, 70],
      ["s1", 0, 50],
    ],
  ],
  [
    "WAL whose base backup is missing does not continue an older one",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "b", 70)], live("s1", "b", 75)),
    [],
  ],
  ["nor does WAL of another stream", listing([base("a", "s1", 0)], live("s2", "a", 75)), []],
  ["a mark from before the base backup's end is none yet", listing([base("a", "s1", 10)], live("s1", "a", 9)), []],
  [
    "a damaged mark or tag leaves the rest",
    listing(
      [
        base("a", "s1", 0),
        streamSnapshot("1", "s1", "a", 10),
        snapshot("2", 20, ["gvfx-stream", "stream:s1", "base:a", "until:x"]),
      ],
      'live s1 a 16 {"time":"2026',
    ),
    [["s1", 0, 10]],
  ],
])("the recoverable time ranges are computed from the backups: %s", (_, catalog, expected) => {
  expect(recoverableRanges(catalog)).toEqual(
    expected.map(([stream, from, until]) => ({ stream, from: minute(from), until: minute(until) })),
  );
});

test("a recoverable time range is printed with its start rounded up and its end rounded down, so both can be restored", () => {
  const range = (from: string, until: string): string =>
    formatRange({
      from: new Date(`2026-11-26T00:00:${from}Z`),
      until: new Date(`2026-11-26T00:00:${until}Z`),
    });
  expect(range("01.200", "09.900")).toBe("2026-11-26T00:00:02Z to 2026-11-26T00:00:09Z");
  expect(range("01.200", "01.900")).toBe("2026-11-26T00:00:01.200Z to 2026-11-26T00:00:01.900Z");
});
