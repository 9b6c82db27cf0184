/** `gvfx logs NODE` with `--since` or `--grep`: searches a systemd unit's journal. */
import { createLineMatcher, MatchingLogLineBuffer, type LogQuery } from "./selection";

interface JournalSearchContext {
  /** Runs a command on the node. Resolves to whether it succeeded. */
  readonly run: (command: readonly string[], onLine: (line: string) => void) => Promise<boolean>;
  readonly write: (line: string) => void;
  readonly note: (line: string) => void;
}

const toJournalTime = (time: number): string => `@${Math.floor(time / 1_000)}`;

/** Prints the matching lines. The pattern is applied here, because journalctl's `--grep` has another syntax. */
export async function searchJournal(
  unit: string,
  { follow, ...query }: LogQuery & { readonly follow: boolean },
  { run, write, note }: JournalSearchContext,
): Promise<void> {
  const journal = ["journalctl", "--no-pager", "--unit", unit];
  // `--follow` resumes from this timestamp instead of a journal cursor, because journalctl's `--show-cursor` fails in
  // systemd 252 when the period has no entries.
  const now = toJournalTime(Date.now());
  const period = [
    ...(query.since === undefined ? [] : [`--since=${toJournalTime(query.since)}`]),
    ...(follow ? [`--until=${now}`] : []),
  ];
  const selection = new MatchingLogLineBuffer(query);
  const succeeded = await run([...journal, ...period], (line) => selection.add(line));
  for (const { text } of selection.lines) write(text);
  if (selection.omitted > 0 && query.tail > 0)
    note(`More lines match than the last ${query.tail} shown. Fix: raise --tail`);
  if (!follow || !succeeded) return;
  const isMatch = createLineMatcher(query.grep);
  await run([...journal, `--since=${now}`, "--follow", "--no-tail"], (line) => isMatch(line) && write(line));
}
