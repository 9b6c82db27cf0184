/** Parses the times that `--at` and `--time` take. */
import { ProblemError } from "../../../../contracts/problem";

const TIME_PATTERN =
  /^(?<date>\d{4}-\d\d-\d\d)(?:(?:T|\s+)(?<minute>\d\d:\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?\s*(?<zone>.*))?$/i;
/**
 * Matches a time zone: "Z", "UTC", "+00", "+0700", "-03:30", or Go's "+0000 UTC". "UTC+7" is rejected, because POSIX
 * and Postgres read it as west of UTC.
 */
const TIME_ZONE_PATTERN = /^(?:Z|UTC|GMT|[+-]00:?00 UTC|(?<sign>[+-])(?<hours>0\d|1[0-4])(?::?(?<minutes>[0-5]\d))?)$/i;
const TIME_EXAMPLES = '"2026-11-26T03:00:00Z" or "2026-11-26 10:00:00+07:00"';

/**
 * The parts of a time as the operator typed it. Sub-millisecond digits are truncated, so the time is never rounded up.
 */
interface TimeParts {
  /** ISO 8601 without a zone. */
  readonly wallClock: string;
  readonly hasTimeOfDay: boolean;
  /** The text after the time of day, not yet validated as a time zone. */
  readonly zone: string;
}

/**
 * Splits a time that the operator entered into its parts. Returns undefined for an unknown format or a nonexistent date
 * or time.
 */
function parseTimeParts(text: string): TimeParts | undefined {
  const { date, minute, second = "00", fraction = "", zone = "" } = TIME_PATTERN.exec(text.trim())?.groups ?? {};
  const wallClock = `${date}T${minute ?? "00:00"}:${second}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  // Reject dates that roll over: Date turns February 30 into March 2.
  if (new Date(`${wallClock}Z`).toJSON() !== `${wallClock}Z`) return undefined;
  return { wallClock, hasTimeOfDay: minute !== undefined, zone };
}

/** Converts a time that the operator entered to a Date. Returns undefined if its time zone is missing or ambiguous. */
function toInstant({ wallClock, zone }: TimeParts): Date | undefined {
  const match = TIME_ZONE_PATTERN.exec(zone);
  if (!match) return undefined;
  const { sign = "+", hours = "00", minutes = "00" } = match.groups!;
  return new Date(`${wallClock}${sign}${hours}:${minutes}`);
}

function requirePast(moment: Date, now: Date): Date {
  if (moment <= now) return moment;
  throw new ProblemError(
    "future-time",
    { moment },
    `${moment.toISOString()} is in the future: it is ${now.toISOString()} now.\nFix: check the date and the time zone, and give a time that has passed`,
  );
}

/** Parses `--time`, which must name its time zone. @throws ProblemError */
export function parseRecoveryTime(text: string, now: Date): Date {
  const written = parseTimeParts(text);
  if (!written)
    throw new ProblemError(
      "no-time",
      { text },
      `--time "${text}" is not a valid date and time.\nFix: write it like ${TIME_EXAMPLES}; for an age, use --at 2h`,
    );
  const moment = toInstant(written);
  if (!moment)
    throw new ProblemError(
      "no-time-zone",
      { text },
      `--time "${text}" has no ${written.hasTimeOfDay ? "" : "time of day and no "}clear time zone, so the restore could be off by hours.\n` +
        `Fix: end the time with Z, UTC or an offset, like ${TIME_EXAMPLES}`,
    );
  return requirePast(moment, now);
}

/**
 * Parses `--at`: an age ("2h", "2h ago"), a time with a zone, a time in this machine's zone, or a date (midnight UTC).
 * @throws ProblemError
 */
export function parseTimeOrAge(text: string, now: Date): Date {
  const age = /^(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(text.replace(/\s*ago$/, ""))?.slice(1);
  if (age?.some((part) => part !== undefined)) {
    const [days, hours, minutes, seconds] = age.map((part) => Number(part ?? 0));
    const moment = new Date(now.getTime() - (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000);
    if (!Number.isNaN(moment.getTime())) return moment;
  }
  const written = parseTimeParts(text);
  const moment =
    written?.zone === ""
      ? new Date(`${written.wallClock}${written.hasTimeOfDay ? "" : "Z"}`)
      : written && toInstant(written);
  if (!moment)
    throw new ProblemError(
      "no-time",
      { text },
      `--at "${text}" is not a valid time.\nFix: write "2026-11-26T03:00Z", "2026-11-26 03:00" (this machine's time zone), or an age such as "2h"`,
    );
  return requirePast(moment, now);
}
