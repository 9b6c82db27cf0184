/** Validates a declared job's schedule. */
import { isTimeZone, parseCron } from "../../contracts/cron";
import { findJobCron } from "../../contracts/schedule";
import type { DeclaredJob } from "./app";

type Finding = readonly [field: string, message: string | false | undefined];

export function checkSchedule({ every, cron, timeZone }: DeclaredJob): Finding[] {
  return [
    ["every", findError(() => findJobCron({ every }), ', "7d", or cron instead')],
    ["cron", cron !== undefined && (every ? "and every are both set; remove one" : findError(() => parseCron(cron)))],
    [
      "timeZone",
      timeZone !== undefined && !isTimeZone(timeZone) && 'is not an IANA time zone; spell it as in "Europe/Berlin"',
    ],
    ["timeZone", timeZone !== undefined && !every && cron === undefined && "has no schedule; add cron or every"],
  ];
}

function findError(parse: () => unknown, advice = ""): string | undefined {
  try {
    return void parse();
  } catch (error) {
    return (error as Error).message + advice;
  }
}
