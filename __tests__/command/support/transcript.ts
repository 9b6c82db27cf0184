/**
 * Golden transcripts of command output: one file per command, such as `transcripts/lease-status.txt`, with one scene
 * per distinct outcome. Other tests assert on data; wording is reviewed and changed in the transcripts (`npx jest -u`
 * writes them).
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const TRANSCRIPTS = join(__dirname, "../transcripts");

/** Output of a command that checks Consul for other running operations, in a test without Consul. */
export const WITHOUT_CONSUL = [/^2> the claims cannot be read[^]*?may be in progress.*\n/gm, ""] as const;

export interface Said {
  /** Standard output. */
  readonly written: string;
  /** Standard error. */
  readonly errorOutput?: string;
  readonly status: unknown;
}

/**
 * Compares a run's output with a scene of the command's transcript.
 * @param command its name, as typed after gvfx
 * @param args the arguments after the name
 * @param changing patterns of text that varies between runs, with their placeholders
 * @param scene title of the scene, which must also appear in the test file; "" for the normal run
 */
export function expectTranscript(
  command: string,
  args: readonly string[],
  { written, errorOutput = "", status }: Said,
  changing: readonly (readonly [string | RegExp, string])[] = [],
  scene = "",
): void {
  const steady = [...changing, [/\b127\.0\.0\.1:\d{4,5}\b/g, "127.0.0.1:‹port›"], [tmpdir(), "‹tmp›"]] as const;
  const text = steady.reduce(
    (all, [from, to]) => all.replaceAll(from, to),
    [
      ["$ gvfx", command, ...args].join(" "),
      ...lines("", written),
      ...lines("2> ", errorOutput),
      `exit ${Number(status ?? 0)}`,
      "",
    ].join("\n"),
  );
  const file = transcriptOf(command);
  const recorded = /(?:^|\n)exit (\d+)\n$/.exec(scenesOf(file).get(scene) ?? "")?.[1];
  // The exit status is behaviour, not wording: -u must not turn a refusal into a success.
  if (recorded !== undefined && Number(recorded) !== Number(status ?? 0))
    throw new Error(
      `The exit status is no longer ${recorded}, and -u updates only the wording:\n${text}` +
        `Fix: if the new status is right, edit the "exit" line of the scene "${scene}" in ${file}`,
    );
  if (updates() === "all" || (!scenesOf(file).has(scene) && updates() === "new"))
    write(file, () => [...scenesOf(file).set(scene, text)].sort(byTitle).map(drawn).join("\n"));
  try {
    expect(text).toBe(scenesOf(file).get(scene) ?? `no scene "${scene}" in ${file}`);
  } catch (error) {
    (error as Error).message += `\n\nIf the new words are right, write them to ${file}: run this test with -u`;
    throw error;
  }
}

const LOCK = `${TRANSCRIPTS}.lock`;

/**
 * Writes a transcript under a lock, because parallel test files may share a command. Waits two seconds for the lock of
 * a killed writer.
 */
function write(file: string, content: () => string): void {
  for (let left = 200; !isMade(LOCK) && left > 0; left--)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  writeFileSync(join(LOCK, "new"), content());
  renameSync(join(LOCK, "new"), file);
  rmSync(LOCK, { recursive: true, force: true });
}

function isMade(folder: string): boolean {
  try {
    mkdirSync(folder);
    return true;
  } catch {
    return false;
  }
}

const TITLE = /^──── (.*)\n/;
const drawn = ([title, text]: [string, string]): string => (title === "" ? text : `──── ${title}\n${text}`);
const byTitle = ([a]: [string, string], [b]: [string, string]): number => (a < b ? -1 : 1);

/** The scenes of a transcript by their titles. */
export function scenesOf(file: string): Map<string, string> {
  if (!existsSync(file)) return new Map();
  const scenes = readFileSync(file, "utf8").split(/\n(?=──── )/);
  return new Map(scenes.map((scene) => [TITLE.exec(scene)?.[1] ?? "", scene.replace(TITLE, "")]));
}

const lines = (mark: string, text: string): string[] =>
  text.trimEnd() === ""
    ? []
    : text
        .trimEnd()
        .split("\n")
        .map((line) => `${mark}${line}`.trimEnd());

export const transcriptOf = (command: string): string => join(TRANSCRIPTS, `${command.replaceAll(" ", "-")}.txt`);

/** Returns which snapshots jest writes: all with -u, and new ones outside CI. */
function updates(): "all" | "new" | "none" {
  return (expect.getState() as unknown as { snapshotState: { _updateSnapshot: "all" | "new" | "none" } }).snapshotState
    ._updateSnapshot;
}
