/** Cron schedules for periodic jobs. */
import { Duration } from "./units";

const HOUR = Duration.hours(1);
const DAY = Duration.hours(24);

/**
 * Returns a cron expression that fires every `interval`, counted from midnight.
 * @throws RangeError if the interval divides neither an hour nor a day evenly, because the runs would be unevenly
 * spaced
 */
export function convertIntervalToCron(interval: Duration): string {
  if (interval.milliseconds > 0 && Number.isInteger(interval.minutes)) {
    if (HOUR.isLongerThan(interval) && 60 % interval.minutes === 0) return `*/${interval.minutes} * * * *`;
    if (Number.isInteger(interval.hours) && 24 % interval.hours === 0)
      return DAY.isLongerThan(interval) ? `0 */${interval.hours} * * *` : "0 0 * * *";
  }
  throw new RangeError(`${interval} divides neither an hour nor a day evenly; use for example "10m" or "6h"`);
}

/**
 * Returns the cron expression of a job in `app.jobs`, if it has a schedule. Weekly jobs run on Sunday, like `@weekly`.
 */
export function findJobCron({ every, cron }: { every?: Duration; cron?: string }): string | undefined {
  // Nomad reads a weekday with a leading zero, such as 01, as Sunday, and the range 01-05 as every day.
  if (!every) return cron?.replace(/ \S+$/, (weekdays) => weekdays.replace(/\b0(?=\d)/g, ""));
  return every.hours === 7 * DAY.hours ? "0 0 * * 0" : convertIntervalToCron(every);
}
