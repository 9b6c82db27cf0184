import { parseTimeOrAge, parseRecoveryTime } from "../../../scripts/data/restore/actions/time-options";
import { problem } from "../../command/support/problem";

const NOW = new Date("2026-11-26T12:00:00Z");
const IMPOSSIBLE = [
  "2026-02-30T03:00Z",
  "2026-02-29 03:00Z",
  "2026-13-45T03:00Z",
  "2026-11-25T25:00Z",
  "2026-11-25T24:00Z",
  "2026-11-25T03:00:60Z",
];

describe("the restore's --time option", () => {
  test.each([
    ["2026-11-26T03:00Z", "03:00:00.000"],
    ["2026-11-26t03:00:01z", "03:00:01.000"],
    ["2026-11-26 10:00:00.123999+00", "10:00:00.123"],
    ["2026-11-26T10:00:00+07:00", "03:00:00.000"],
    ["2026-11-26 10:00:00 +0530", "04:30:00.000"],
    ["2026-11-25 22:00:00-05", "03:00:00.000"],
    ["2026-11-26T03:00:00,5+00:00", "03:00:00.500"],
    [" 2026-11-26 03:00:00.5 UTC\r\n", "03:00:00.500"],
    ["2026-11-26 03:00:00 +0000 UTC", "03:00:00.000"],
  ])("parses the timestamp %j and converts it to UTC", (text, utc) => {
    expect(parseRecoveryTime(text, NOW).toISOString()).toBe(`2026-11-26T${utc}Z`);
  });

  test.each([
    "2026-11-26",
    "2026-11-26T03:00",
    "2026-11-26 03:00:00",
    "2026-11-26 03:00 EST",
    "2026-11-26 03:00 UTC+7",
    "2026-11-26 03:00+25:00",
    "2026-11-26 03:00 PM UTC",
  ])("refuses the timestamp %j because its time zone is missing or not supported", (text) =>
    expect(() => parseRecoveryTime(text, NOW)).toThrow(problem("no-time-zone", { text })),
  );

  test.each([...IMPOSSIBLE, "2h", "1795651200", "26.11.2026 03:00Z"])("refuses %j as an invalid time", (text) => {
    expect(() => parseRecoveryTime(text, NOW)).toThrow(problem("no-time", { text }));
  });

  test("refuses a time in the future", () => {
    expect(() => parseRecoveryTime("2026-11-26T12:00:01Z", NOW)).toThrow(problem("future-time"));
  });
});

test("--at accepts a timestamp, an age such as '1d2h30m ago', a local time or a date, and refuses future or invalid times", () => {
  expect(parseTimeOrAge("2026-11-26 03:00:00+01:00", NOW)).toEqual(new Date("2026-11-26T02:00:00Z"));
  expect(parseTimeOrAge("1d2h30m ago", NOW)).toEqual(new Date("2026-11-25T09:30:00Z"));
  expect(parseTimeOrAge("30s", NOW)).toEqual(new Date("2026-11-26T11:59:30Z"));
  expect(parseTimeOrAge("1m30s", NOW)).toEqual(new Date("2026-11-26T11:58:30Z"));
  expect(parseTimeOrAge("2026-11-20 03:00", NOW)).toEqual(new Date(2026, 10, 20, 3));
  expect(parseTimeOrAge("2026-11-20", NOW)).toEqual(new Date("2026-11-20T00:00:00Z"));
  for (const text of ["", "yesterday", "5", "ago", "999999999999d", "2026-11-26 03:00 EST", ...IMPOSSIBLE])
    expect(() => parseTimeOrAge(text, NOW)).toThrow(problem("no-time", { text }));
  expect(() => parseTimeOrAge("2027-01-01T00:00Z", NOW)).toThrow(problem("future-time"));
});
