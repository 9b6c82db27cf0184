import {
  chooseRestorePoint,
  requireTargetIsNewestRecoveryPoint,
  type RestorePointSelector,
} from "../../../runtime/restore/points";
import { recoverableRanges, type BackupCatalog } from "../../../runtime/restore/ranges";
import type { RestorePoint } from "../../../runtime/restore/restore-point";
import { problem } from "../../command/support/problem";
import { base, id, listing, live, minute, snapshot, streamSnapshot } from "./support/listings";

/** A backup of an earlier release, a stream from 100 to 150, a gap, and a second stream from 200 to its mark at 275. */
const CATALOG = listing(
  [
    snapshot("e", 10),
    base("a", "s1", 100),
    streamSnapshot("1", "s1", "a", 120),
    streamSnapshot("2", "s1", "a", 150),
    base("b", "s2", 200),
    streamSnapshot("3", "s2", "b", 262),
    base("c", "s2", 260),
    streamSnapshot("4", "s2", "c", 270),
  ],
  live("s2", "c", 275),
);
const choose = (selector: RestorePointSelector, catalog: BackupCatalog = CATALOG): RestorePoint =>
  chooseRestorePoint(catalog, selector, "gvfx data backups", "gvfx");

/** Formats a restore point as, for example, "c+live@275": the base backup, the source of WAL, and the minute. */
function describePoint({ id: [digit], replay }: RestorePoint): string {
  if (!replay) return digit;
  return `${digit}+${replay.source.kind === "live" ? "live" : replay.source.id[0]}@${(+replay.to - +minute(0)) / 60_000}`;
}

test("without options, a restore uses the newest base backup and the latest recovery point of the live WAL stream", () => {
  expect(choose({})).toEqual({
    id: id("c"),
    time: minute(261),
    replay: {
      stream: "s2",
      base: "c",
      source: { kind: "live", node: "server-2" },
      until: minute(275),
      to: minute(275),
      bytes: 16_384,
      cluster: id("4"),
    },
  });
});

test.each<[RestorePointSelector, string]>([
  [{ to: minute(100) }, "a+1@100"],
  [{ to: minute(121) }, "a+2@121"],
  [{ to: minute(150) }, "a+2@150"],
  [{ to: minute(259) }, "b+3@259"],
  [{ to: minute(265) }, "c+4@265"],
  [{ to: minute(271) }, "c+live@271"],
  [{ at: minute(50) }, "e"],
  [{ at: minute(10) }, "e"],
  [{ at: minute(110) }, "a+1@110"],
  [{ at: minute(180) }, "a+2@150"],
  [{ at: minute(999) }, "c+live@275"],
  [{ snapshot: "eeee" }, "e"],
  [{ snapshot: "cccc" }, "c"],
  [{ snapshot: "2222" }, "a+2@150"],
  [{ snapshot: "bbbb", to: minute(261) }, "b+3@261"],
])("the restore options %j select the restore point %s (base backup+WAL source@minute)", (selector, expected) => {
  expect(describePoint(choose(selector))).toBe(expected);
});

test.each<[string, BackupCatalog, string]>([
  [
    "a mark from while its base backup was being stored",
    listing([base("a", "s1", 0)], live("s1", "a", 0.5)),
    "a+live@0.5",
  ],
  [
    "a base backup that is newer than a stalled mark",
    listing([base("a", "s1", 0), snapshot("b", 30)], live("s1", "a", 9)),
    "b",
  ],
  [
    "a base backup whose WAL has not reached S3",
    listing([base("a", "s1", 0), streamSnapshot("1", "s1", "a", 9), base("b", "s1", 20)]),
    "b",
  ],
  [
    "the new base backup, before the folder is trimmed",
    listing([base("a", "s1", 0), base("b", "s1", 20)], live("s1", "a", 22)),
    "b+live@22",
  ],
  [
    "the old stream, while the new one has no base backup",
    listing([base("a", "s1", 0)], live("s1", "a", 9), live("s2", "b", 20)),
    "a+live@9",
  ],
])("the newest recovery point is selected: %s", (_, catalog, expected) => {
  expect(describePoint(choose({}, catalog))).toBe(expected);
});

test("if two WAL streams both cover the requested time, the later stream is chosen, unless --snapshot names the other's base backup", () => {
  const catalog = listing([base("a", "s1", 0), base("b", "s2", 40)], live("s1", "a", 50), live("s2", "b", 70));
  expect(describePoint(choose({ to: minute(45) }, catalog))).toBe("b+live@45");
  expect(describePoint(choose({ to: minute(45), snapshot: "aaaa" }, catalog))).toBe("a+live@45");
});

test.each<RestorePointSelector>([
  { to: minute(5) },
  { to: minute(50) },
  { to: new Date(+minute(100) - 1) },
  { to: new Date(+minute(150) + 1) },
  { to: new Date(+minute(275) + 1) },
  { to: minute(110), snapshot: "bbbb" },
  { to: minute(110), snapshot: "eeee" },
])(
  "the unrecoverable time in %j is refused, not rounded, and the error lists the recoverable time ranges",
  (selector) => {
    expect(() => choose(selector)).toThrow(
      problem("time-not-recoverable", { to: selector.to, ranges: recoverableRanges(CATALOG) }),
    );
    expect(() => choose(selector)).toThrow(/2026-11-26T01:40:00Z to 2026-11-26T02:30:00Z\nFix: /);
  },
);

test("selecting a backup that does not exist or an ambiguous id is refused, and the error says which backups exist", () => {
  const extent = { oldest: CATALOG.bases[3], newest: CATALOG.bases[0] };
  expect(() => choose({ at: minute(9) })).toThrow(problem("no-backup-so-old", extent));
  expect(() => choose({ snapshot: "ffff" })).toThrow(problem("no-such-backup", { snapshot: "ffff", ...extent }));
  const alike = listing(["aa11", "aa12"].map((digits) => ({ ...snapshot("a", 0), id: digits.repeat(16) })));
  expect(() => choose({ snapshot: "aa1" }, alike)).toThrow(
    problem("ambiguous-backup", { found: ["aa11aa11", "aa12aa12"] }),
  );
  expect(() => choose({}, listing([]))).toThrow(problem("no-backups", { namespace: "gvfx" }));
});

test("if several copies of a WAL stream end at the same recovery point, the newest copy is chosen, because it has the most WAL", () => {
  const stored = [
    base("a", "s1", 0),
    streamSnapshot("1", "s1", "a", 9),
    { ...streamSnapshot("2", "s1", "a", 9), time: minute(20) },
  ];
  expect(describePoint(choose({}, listing(stored)))).toBe("a+2@9");
  expect(describePoint(choose({}, listing(stored, live("s1", "a", 9))))).toBe("a+live@9");
});

test("replaying WAL beyond the recovery point is allowed only if the selected point is the last one of its stream", () => {
  const check = (selector: RestorePointSelector) => () =>
    requireTargetIsNewestRecoveryPoint(CATALOG, choose(selector), selector);
  for (const selector of [{}, { to: minute(275) }, { at: minute(180) }, { snapshot: "4444" }])
    expect(check(selector)).not.toThrow();
  for (const selector of [{ to: minute(270) }, { at: minute(274) }, { snapshot: "cccc" }])
    expect(check(selector)).toThrow(problem("not-last-mark"));
});

describe("after the clock stepped back from minute 61 to 51", () => {
  const stepped = (stored: object): object => ({
    ...stored,
    tags: [...(stored as { tags: string[] }).tags, `step:0/5000000@${minute(51).toISOString()}`],
  });
  const before = [base("a", "s1", 0), streamSnapshot("1", "s1", "a", 61)];

  test.each<[string, object[], RestorePointSelector, string]>([
    ["a snapshot with a later time is not the newest", [stepped(streamSnapshot("2", "s1", "a", 53))], {}, "a+2@53"],
    [
      "nor is it used for a time after the step",
      [stepped(streamSnapshot("2", "s1", "a", 70))],
      { to: minute(55) },
      "a+2@55",
    ],
    [
      "a base backup with a later time is continued",
      [base("b", "s1", 60), stepped(streamSnapshot("2", "s1", "b", 53))],
      {},
      "b+2@53",
    ],
    [
      "unless the stream was trimmed for a newer one",
      [base("b", "s1", 60), stepped(base("c", "s1", 55)), stepped(streamSnapshot("2", "s1", "c", 70))],
      {},
      "c+2@70",
    ],
  ])("%s", (_, after, selector, expected) => {
    expect(describePoint(choose(selector, listing([...before, ...after])))).toBe(expected);
  });

  test("the live WAL stream is chosen as the newest restore point, even if a backup has a timestamp in the future", () => {
    const catalog = listing([...before, snapshot("b", 61)], live("s1", "a", 53));
    expect(describePoint(choose({}, { ...catalog, at: minute(53) }))).toBe("a+live@53");
  });
});
