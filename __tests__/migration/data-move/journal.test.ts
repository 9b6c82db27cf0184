import { appendFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "../../support/properties";
import { JournalFile, acquireDataMoveFileLock, createMoveId, listMoveIds } from "../../../migration/data-move/journal";
import { replayJournal } from "../../../migration/data-move/state";

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "journal-"))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const START = {
  event: "start",
  move: "m1",
  environment: "test",
  options: { replaceEverything: false, appCannotTrade: false, app: "a" },
} as const;

function written(): string {
  const journal = new JournalFile(join(folder, "m1"), () => new Date("2026-01-01T00:00:00Z"));
  journal.append(START);
  journal.append({ event: "begin", step: "preflight" });
  journal.append({ event: "done", step: "preflight", facts: { running: ["worker"], umlaut: "ä" } });
  return join(folder, "m1", "journal.jsonl");
}

test("journal entries persist when the journal is reopened, and its file and folder are accessible only to their owner", () => {
  const path = written();
  const entries = new JournalFile(join(folder, "m1")).entries();
  expect(entries.map(({ event }) => event)).toEqual(["start", "begin", "done"]);
  expect(entries[0]).toEqual({ at: "2026-01-01T00:00:00.000Z", ...START });
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(join(folder, "m1")).mode & 0o777).toBe(0o700);
});

test("a journal file that is truncated at any byte keeps its complete lines, and can be appended to afterwards", () => {
  const path = written();
  const bytes = readFileSync(path);
  fc.assert(
    fc.property(fc.integer({ min: 0, max: bytes.length }), (length) => {
      writeFileSync(path, bytes.subarray(0, length));
      const journal = new JournalFile(join(folder, "m1"));
      const whole = bytes.subarray(0, length).toString("utf8").split("\n").length - 1;
      expect(journal.entries()).toHaveLength(whole);
      journal.append({ event: "undone" });
      expect(new JournalFile(join(folder, "m1")).entries()).toHaveLength(whole + 1);
    }),
    { numRuns: 60 },
  );
});

test("opening a journal with a corrupt line in the middle throws an error with the file name and line number", () => {
  const path = written();
  appendFileSync(path, '{\n{"event":"undone"}\n');
  expect(() => new JournalFile(join(folder, "m1"))).toThrow(/journal\.jsonl: line 4\b/);
});

test("move IDs are listed in chronological order, ignoring other files in the journal folder", () => {
  for (const id of [createMoveId(new Date("2026-02-01T00:00:00Z")), createMoveId(new Date("2025-12-31T23:59:59Z"))])
    new JournalFile(join(folder, id)).append(START);
  acquireDataMoveFileLock(folder)();
  expect(listMoveIds(folder)).toEqual(["20251231T235959Z", "20260201T000000Z"]);
  expect(listMoveIds(join(folder, "none"))).toEqual([]);
});

test("a second command is locked out while the first is alive, and a dead command's lock is taken over", () => {
  const release = acquireDataMoveFileLock(folder);
  expect(() => acquireDataMoveFileLock(folder)).toThrow(`(process ${process.pid})`);
  release();
  // No process has this PID: it is above Linux's maximum.
  writeFileSync(join(folder, "lock"), "99999999\n");
  acquireDataMoveFileLock(folder)();
});

test("opening and reading a journal does not truncate a partial last line that another process is still writing", () => {
  const path = written();
  appendFileSync(path, '{"event":"done","st');
  const before = readFileSync(path);
  expect(new JournalFile(join(folder, "m1")).entries()).toHaveLength(3);
  expect(readFileSync(path).equals(before)).toBe(true);
});

test("a journal in which 1.3.0 tore a step's start is continued, and the step counts as begun", () => {
  appendFileSync(written(), '{"at":"2026","event":"beg{"at":"2026","event":"done","step":"stop","facts":{}}\n');
  const journal = new JournalFile(join(folder, "m1"));
  journal.append({ event: "begin", step: "quiet" });
  expect([...replayJournal(journal.entries()).begun]).toEqual(["preflight", "stop", "quiet"]);
});

test("a journal in which 1.3.0 tore a step's result is read, but not continued: the step would run again", () => {
  const path = written();
  appendFileSync(path, '{"at":"2026","event":"done","step":"import","fa{"at":"2026","event":"begin","step":"start"}\n');
  const [before, journal] = [readFileSync(path, "utf8"), new JournalFile(join(folder, "m1"))];
  expect(journal.entries().at(-1)).toMatchObject({ event: "begin", step: "start" });
  expect(() => journal.append({ event: "begin", step: "import" })).toThrow(/journal\.jsonl: line 4\b/);
  expect(readFileSync(path, "utf8")).toBe(before);
});
