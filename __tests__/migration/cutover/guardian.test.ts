/**
 * Tests how gates read the guardian's entries: healthy since when, which triggers fail, and silence, which does not
 * count as healthy.
 */
import fc from "../../support/properties";
import { Duration } from "../../../contracts/units";
import {
  parseGuardianLedgerEntry,
  computeRollbackTriggerStatus,
  judgeRollbackTriggers,
} from "../../../migration/cutover/guardian";
import type { GuardianLedgerEntry } from "../../../migration/cutover/guardian-entry";

const TRIGGERS = ["duplicateIngestionRuns", "apiErrorRatio"];
const SILENT = Duration.minutes(15);
const minute = (n: number): string => new Date(Date.UTC(2026, 0, 1, 12, n)).toISOString();
const verdict = (n: number, trigger: string, value: string): GuardianLedgerEntry => ({
  kind: "verdict",
  at: minute(n),
  trigger,
  verdict: value,
  reason: `${value} at ${n}`,
});
const summary = (n: number, values: Readonly<Record<string, string>> = {}): GuardianLedgerEntry => ({
  kind: "summary",
  at: minute(n),
  verdict: "",
  ...Object.fromEntries(TRIGGERS.map((trigger) => [trigger, `${values[trigger] ?? "pass"}: reason ${n}`])),
});
const start = (n: number): GuardianLedgerEntry => ({ kind: "start", at: minute(n) });
const read = (entries: readonly GuardianLedgerEntry[], now: number) =>
  computeRollbackTriggerStatus(entries, { now: new Date(minute(now)), silentAfter: SILENT, triggers: TRIGGERS });

test("when the guardian has written no ledger entries, its status has no verdict and the rollback trigger check is inconclusive", () => {
  expect(read([], 0)).toEqual({
    verdict: undefined,
    healthySince: undefined,
    silentFor: Infinity,
    failing: [],
    failedTriggers: [],
  });
  expect(judgeRollbackTriggers(read([], 0), SILENT, "roll back")).toMatchObject({
    verdict: "inconclusive",
    detail: expect.not.stringContaining("Infinity"),
  });
});

test("the platform counts as healthy since the guardian's first ledger entry as long as passing summaries keep arriving", () => {
  const seen = read([start(0), summary(5), summary(15), summary(25)], 30);
  expect(seen).toEqual({ verdict: "pass", healthySince: minute(0), silentFor: 300, failing: [], failedTriggers: [] });
  expect(judgeRollbackTriggers(seen, SILENT, "roll back")).toMatchObject({ verdict: "pass" });
});

test("a failing rollback trigger is reported, and once it recovers the platform counts as healthy from the time of the recovery", () => {
  const failing = [start(0), summary(5), verdict(7, "apiErrorRatio", "fail"), summary(15, { apiErrorRatio: "fail" })];
  expect(read(failing, 16)).toMatchObject({
    verdict: "fail",
    healthySince: undefined,
    failing: ["apiErrorRatio: reason 15"],
  });
  expect(judgeRollbackTriggers(read(failing, 16), SILENT, "roll back")).toEqual({
    failedTriggers: ["apiErrorRatio"],
    verdict: "fail",
    detail: "apiErrorRatio: reason 15",
    fix: "roll back",
  });
  expect(read([...failing, verdict(18, "apiErrorRatio", "pass"), summary(25)], 26)).toMatchObject({
    verdict: "pass",
    healthySince: minute(18),
    failing: [],
  });
});

test("a gap of over 15 minutes between the guardian's reports restarts the healthy period, and an ongoing gap is inconclusive", () => {
  expect(read([summary(0), summary(10), summary(26), summary(36)], 40).healthySince).toBe(minute(26));
  const silent = read([summary(0), summary(10)], 26);
  expect(silent).toMatchObject({ healthySince: undefined, silentFor: 960 });
  expect(judgeRollbackTriggers(silent, SILENT, "roll back")).toMatchObject({
    verdict: "inconclusive",
    detail: expect.stringContaining("960 s"),
  });
});

test("right after the guardian restarts, its verdict is inconclusive and the healthy period counts from the restart", () => {
  const seen = read([summary(0), verdict(2, "apiErrorRatio", "fail"), start(4)], 5);
  expect(seen).toMatchObject({ verdict: "inconclusive", healthySince: minute(4), failing: [] });
  expect(judgeRollbackTriggers(seen, SILENT, "roll back")).toMatchObject({ verdict: "inconclusive" });
});

test("a guardian summary that lacks the verdict of one rollback trigger makes the overall verdict inconclusive", () => {
  expect(read([{ kind: "summary", at: minute(0), apiErrorRatio: "pass: x" }], 1).verdict).toBe("inconclusive");
  expect(parseGuardianLedgerEntry({ kind: "summary" })).toBeUndefined();
  expect(parseGuardianLedgerEntry({ kind: "start", at: minute(0), mode: "act" })).toMatchObject({ kind: "start" });
});

test("healthySince is always later than the last failure, for entries in any order and failures at any time", () => {
  fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(60), fc.constantFrom("pass", "fail", "inconclusive")), { minLength: 1, maxLength: 30 }),
      (judged) => {
        const entries = judged
          .map(([at, value]) => verdict(at, "apiErrorRatio", value))
          .filter(({ at }, index, all) => all.findIndex((other) => other.at === at) === index);
        const seen = read(entries, 61);
        expect(read([...entries].reverse(), 61)).toEqual(seen);
        const failures = entries.filter(({ verdict: value }) => value === "fail").map(({ at }) => at);
        for (const at of failures) if (seen.healthySince !== undefined) expect(seen.healthySince > at).toBe(true);
      },
    ),
  );
});
