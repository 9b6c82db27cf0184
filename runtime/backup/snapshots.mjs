/** What a repository can restore, from the table of its snapshots that the task restic leaves (constructs/jobs/backup-retention.ts). */

/** @typedef { { kind?: string, run?: string, stream?: string, from?: string, until?: string, started?: string }} Snapshot */

/** @param {string | undefined} table @returns {Snapshot[]} */
export function parseSnapshots(table = "") {
  return table.split("\n").filter(Boolean).map((line) => {
    const [, , kind, run, stream, from, until, started] = line.split(" ").map((value) => (value === "-" ? undefined : value));
    return { kind, run, stream, from, until, started };
  });
}

/** @param {readonly (string | undefined)[]} times @returns {string | undefined} */
export function latest(times) {
  return times.filter((time) => time !== undefined).sort((a, b) => Date.parse(b) - Date.parse(a))[0];
}

/** A stream snapshot restores nothing without its base. @param {readonly Snapshot[]} snapshots */
function ranges(snapshots) {
  return snapshots.flatMap(({ kind, run, stream, from }) => {
    const until = latest(snapshots.filter((other) => other.run === run).map((other) => other.until));
    return kind === "base" && from && until ? [{ stream, from, until }] : [];
  });
}

/** @param {readonly Snapshot[]} snapshots @returns {string | undefined} */
export function newestPoint(snapshots) {
  return latest([...snapshots.map(({ started }) => started), ...ranges(snapshots).map(({ until }) => until)]);
}

/** Start of a stream's newest unbroken range. @param {readonly Snapshot[]} snapshots @param {string} stream @returns {string | undefined} */
export function recoverableFrom(snapshots, stream) {
  const [newest, ...older] = ranges(snapshots).filter((range) => range.stream === stream).sort((a, b) => Date.parse(b.from) - Date.parse(a.from));
  return older.reduce((start, { from, until }) => (Date.parse(until) >= Date.parse(start) ? from : start), newest?.from);
}
