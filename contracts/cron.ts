/** Validates cron expressions and time zones. Nomad accepts some expressions that never fire, or that it misreads. */

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** Names of the field's values, such as months or weekdays, starting at `min`. */
  readonly names?: readonly string[];
  /** Nomad's notation for the last day or the nth weekday of a month. */
  readonly relative?: RegExp;
  /** Whether Nomad extends a range that ends with the first value to the last value. */
  readonly extendsRange?: boolean;
}

const MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const WEEKDAYS = "sun mon tue wed thu fri sat".split(" ");
const FIELDS: readonly Field[] = [
  { name: "minute", min: 0, max: 59 },
  { name: "hour", min: 0, max: 23 },
  { name: "day of the month", min: 1, max: 31, relative: /^lw?$/ },
  { name: "month", min: 1, max: 12, names: MONTHS },
  {
    name: "day of the week",
    min: 0,
    max: 6,
    names: WEEKDAYS,
    extendsRange: true,
    relative: new RegExp(`^(7|([0-6]|${WEEKDAYS.join("|")})(l|#[1-5]))$`),
  },
];
const ALIASES: Readonly<Record<string, string>> = {
  "@hourly": "0 * * * *",
  "@daily": "0 0 * * *",
  "@weekly": "0 0 * * 0",
  "@monthly": "0 0 1 * *",
  "@yearly": "0 0 1 1 *",
};
const DAYS_IN_MONTH = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
/** Words in time zone aliases whose case differs from the usual initial capital. */
const IRREGULAR_ZONE_WORDS =
  "US UTC UCT GMT GMT0 ACT LHI NSW IN BajaNorte BajaSur ComodRivadavia DeNoronha EasterIsland".split(" ");
const HOUR_MS = 3_600_000;

/**
 * Returns the values that each of the five cron fields matches. A relative day, such as `L`, yields no values.
 * @throws RangeError if the expression is invalid or never fires
 */
export function parseCron(expression: string): number[][] {
  const words = (expression.startsWith("@") ? (ALIASES[expression] ?? "") : expression).toLowerCase().split(/ +/);
  if (words.length !== FIELDS.length)
    throw new RangeError(
      'needs five fields: minute, hour, day of the month, month and day of the week, as in "30 2 * * *"',
    );
  const values = FIELDS.map((field, index) => words[index].split(",").flatMap((item) => parseItem(item, field)));
  const [, , days, months] = values;
  if (days.length > 0 && months.every((month) => Math.min(...days) > DAYS_IN_MONTH[month - 1]))
    throw new RangeError(
      "has a day of the month that does not exist in any of the selected months; use L for the month's last day",
    );
  return values;
}

function parseItem(item: string, { name, min, max, names = [], relative, extendsRange }: Field): number[] {
  if (relative?.test(item)) return [];
  const toNumber = (word = ""): number =>
    /^\d\d?$/.test(word) ? Number(word) : names.includes(word) ? names.indexOf(word) + min : NaN;
  const [, all, from, to, step] = /^(?:(\*)|(\w+)(?:-(\w+))?)(?:\/([1-9]\d?))?$/.exec(item) ?? [];
  const first = all ? min : toNumber(from);
  const last = all || (step && !to) ? max : toNumber(to ?? from);
  const stride = Number(step ?? 1);
  if (!(min <= first && first <= last && last <= max && stride <= max))
    throw new RangeError(
      `has "${item}" as its ${name}; use *, a value from ${min} to ${max}, an ascending range, or a step up to /${max}`,
    );
  if (extendsRange && to && last === min)
    throw new RangeError(`has "${item}" as its ${name}, which Nomad reads as the whole week; for Sunday alone, use 0`);
  return Array.from({ length: Math.floor((last - first) / stride) + 1 }, (_, index) => first + index * stride);
}

/** Returns whether a schedule restricts both the day of the month and the weekday. Nomad runs it when either matches. */
export function restrictsDayOfMonthAndWeekday(expression: string): boolean {
  const [, , day = "*", , weekday = "*"] = expression.split(/ +/);
  return day !== "*" && weekday !== "*";
}

/** Returns whether Nomad can load a time zone. Unlike JavaScript, it accepts no offset, and no other capitalization. */
export function isTimeZone(name: string): boolean {
  try {
    const { timeZone } = new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions();
    // Intl may resolve a time zone alias (Asia/Kolkata) to another name, so compute the alias's correct capitalization.
    const spelled = name.toLowerCase().replace(/[a-z0-9]+/g, (word) => {
      const capitalized = word[0].toUpperCase() + word.slice(1);
      return IRREGULAR_ZONE_WORDS.find((known) => known.toLowerCase() === word) ?? capitalized;
    });
    const isAlias = timeZone.toLowerCase() !== name.toLowerCase() && name.includes("/") && name === spelled;
    return isAlias || (timeZone === name && /^[A-Z]/.test(name));
  } catch {
    return false;
  }
}

/**
 * Returns the hours of a cron schedule that a daylight saving change skips or repeats. Returns none for an hourly
 * schedule.
 */
export function findDstAffectedHours(expression: string, timeZone: string, from = Date.now()): number[] {
  const [, hours] = parseCron(expression);
  if (hours.length === 24) return [];
  const format = new Intl.DateTimeFormat("en", { timeZone, hour: "numeric", hourCycle: "h23" });
  const localHour = (elapsed: number): number => Number(format.format(from + elapsed * HOUR_MS));
  const shifted: number[] = [];
  for (let start = 0; start < 366 * 24; start += 24) {
    // Formatting is slow, so skip a day that ends at the hour at which it began.
    if (localHour(start) === localHour(start + 24)) continue;
    for (let elapsed = start; elapsed < start + 24; elapsed++) {
      const [previous, hour] = [localHour(elapsed), localHour(elapsed + 1)];
      const expected = (previous + 1) % 24;
      if (hour !== expected) shifted.push(hour === previous ? hour : expected);
    }
  }
  return hours.filter((hour) => shifted.includes(hour));
}
