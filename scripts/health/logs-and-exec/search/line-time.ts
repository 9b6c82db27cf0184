/** Reads the time that a program wrote into a log line. A time without a zone is UTC, as in the containers. */
import { stripVTControlCharacters } from "node:util";

/**
 * Matches the timestamp that starts a Postgres, Python, Convex or logfmt log line. A timestamp later in the line is
 * part of the message.
 */
const LEADING_TIME =
  /^(?:\[|(?:time|ts)="?)?(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d+))?(?: ?([+-]\d\d):?(\d\d))?/;
/** Matches the start of an HAProxy request log line: the client's address, then the request's arrival time. */
const HAPROXY_TIME = /^\S+ \[(\d\d)\/(\w{3})\/(\d{4}):(\d\d:\d\d:\d\d)\.(\d{3})\]/;
/** Largest epoch timestamp to read as seconds (about the year 5000). Larger values are read as milliseconds. */
const MAX_EPOCH_SECONDS = 1e11;

/** Returns a line's time in Unix milliseconds; undefined if it has none. */
export function parseLineTime(line: string): number | undefined {
  const time = line.startsWith("{") ? parseJsonTime(line) : parseTextTime(stripVTControlCharacters(line.slice(0, 100)));
  return Number.isNaN(time) ? undefined : time;
}

function parseTextTime(text: string): number {
  const haproxy = HAPROXY_TIME.exec(text);
  if (haproxy) {
    const [, day, month, year, clock, milliseconds] = haproxy;
    return Date.parse(`${day} ${month} ${year} ${clock} GMT`) + Number(milliseconds);
  }
  const leading = LEADING_TIME.exec(text);
  if (!leading) return NaN;
  const [, date, clock, fraction = "0", hours = "+00", minutes = "00"] = leading;
  return Date.parse(`${date}T${clock}.${fraction}${hours}:${minutes}`);
}

function parseJsonTime(line: string): number {
  // Skip JSON parsing for lines without a timestamp field. Parsing every line would dominate the search time.
  if (!/"(?:time|timestamp|ts)"/.test(line)) return NaN;
  try {
    const { time, timestamp, ts } = JSON.parse(line) as Record<string, unknown>;
    const value = time ?? timestamp ?? ts;
    if (typeof value === "number") return value > MAX_EPOCH_SECONDS ? value : value * 1_000;
    return typeof value === "string" ? parseTextTime(value) : NaN;
  } catch {
    return NaN;
  }
}
