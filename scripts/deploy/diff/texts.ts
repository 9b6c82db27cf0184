/**
 * Describes changes to a job's values, images and templates, including the secrets and variables that a template reads.
 */
import { secretVariable } from "../../../contracts/secrets";
import { listed } from "../preview/words";
import { isRecord } from "../../command/json";
import { pluralize } from "../../command/format";
import { withoutSecrets } from "./secrets";

/** Longer values are truncated, to keep the pull request comment readable. */
const LONGEST = 80;
/** Number of hex digits in an abbreviated image digest. */
const DIGEST = 12;

/** Formats a value on one line, truncated and with secrets redacted. */
export function valueText(value: unknown): string {
  if (value === undefined || value === null) return "none";
  const line = lineOf(value);
  return line === "" ? '""' : part([...line], 0);
}

/** Formats a change, such as "4000 to 8000". For long values with a common prefix, shows the part where they differ. */
export function changeText(before: unknown, after: unknown): string {
  const [was, is] = [before, after].map(valueText);
  if (was !== is) return `${was} to ${is}`;
  const [old, now] = [before, after].map((value) => [...lineOf(value ?? "")]);
  const longest = old.length > now.length ? old : now;
  const at = longest.findIndex((_, place) => old[place] !== now[place]);
  return at < 0 ? pairText(was, is) : `${part(old, at - LONGEST / 4)} to ${part(now, at - LONGEST / 4)}`;
}

export function pairText(before: string, after: string): string {
  return before === after ? `${before} (a hidden part changes)` : `${before} to ${after}`;
}

/** Reports that a value is new, removed or changed, without showing it. */
export function hiddenText(what: string, before: unknown, after: unknown): string {
  return `${what} ${(before ?? undefined) === undefined ? "is new" : (after ?? undefined) === undefined ? "is removed" : "changes"} (value not shown)`;
}

function lineOf(value: unknown): string {
  const text = withoutSecrets(typeof value === "string" ? value : JSON.stringify(value));
  // Escape invisible characters, which could disguise the text or control the terminal.
  return text
    .replace(/\s+/g, " ")
    .replace(/[\p{Cc}\p{Cf}]/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);
}

/**
 * Returns an excerpt from `start`, with an ellipsis at each cut. Takes code points, so that no emoji is split in half.
 */
function part(characters: readonly string[], start: number): string {
  const from = Math.max(start, 0);
  return `${from > 0 ? "…" : ""}${characters.slice(from, from + LONGEST).join("")}${characters.length > from + LONGEST ? "…" : ""}`;
}

const UNPINNED = /^sha256:0{64}$/;

/** Describes an image change, such as "image tv-goldviewfx-backend: sha256:1234… to sha256:abcd…". */
export function imageWords(before: unknown, after: unknown): string {
  const [was, is] = [split(before), split(after)];
  if (!was) return `image ${short(is)}`;
  if (!is) return `image ${short(was)} is removed`;
  if (was.repository === is.repository)
    return `image ${was.repository}: ${digest(was.version)} to ${digest(is.version)}`;
  return `image ${short(was)} to ${short(is)}`;
}

interface Image {
  readonly repository: string;
  readonly version: string;
}

function split(image: unknown): Image | undefined {
  if (typeof image !== "string") return undefined;
  const [, repository, pinned, tag] = /^(.*?)(?:@(sha256:[0-9a-f]+)|:([^/:@]+))?$/.exec(image)!;
  return { repository, version: pinned ?? tag ?? "" };
}

const short = (image: Image | undefined): string => (image ? `${image.repository} ${digest(image.version)}` : "none");

function digest(version: string): string {
  if (UNPINNED.test(version)) return "no digest (not pinned)";
  return version.startsWith("sha256:") ? `sha256:${version.slice(7, 7 + DIGEST)}…` : version || "no tag";
}

const variableName = (path: string): string => `${path.startsWith(secretVariable("")) ? "secret" : "variable"} ${path}`;

/** Finds the Vault secrets and Nomad variables that a template reads, each with the keys that it uses. */
function reads(text: string): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>();
  for (const [, kind, path, block] of text.matchAll(
    /\{\{-? *with (secret|nomadVar) "([^"]+)" *-?\}\}(.*?)(?=\{\{-? *with (?:secret|nomadVar) |$)/gs,
  )) {
    const name = kind === "secret" ? `secret ${path.replace("/data/", "/")}` : variableName(path);
    const keys = found.get(name) ?? new Set<string>();
    for (const [, dotted, quoted] of block.matchAll(/\.Data\.data\.([A-Za-z_]\w*)|index \.Data\.data "([^"]+)"/g))
      keys.add(dotted ?? quoted);
    for (const [, dotted, quoted] of block.matchAll(/\{\{ *\.([A-Za-z_]\w*)\.Value|\(index \. "([^"]+)"\)\.Value/g))
      keys.add(dotted ?? quoted);
    found.set(name, keys);
  }
  return found;
}

/**
 * Describes a template change: the secrets and variables that it starts or stops reading, or else its changed lines.
 * @param before the template object or its text; undefined if the template is new
 */
export function templateWords(file: string, before: unknown, after: unknown): string[] {
  const [was, is] = [textOf(before), textOf(after)];
  if (was === undefined && is === undefined) return [`file ${file}: ${changeText(before, after)}`];
  const references = referenceWords(reads(was ?? ""), reads(is ?? ""));
  if (was === undefined) return [`file ${file} is new`, ...references];
  if (is === undefined) return [`file ${file} is removed`, ...references];
  if (references.length > 0) return references;
  return [`file ${file}: ${lineWords(was, is)}`];
}

function textOf(template: unknown): string | undefined {
  if (typeof template === "string") return template;
  return isRecord(template) && typeof template.EmbeddedTmpl === "string" ? template.EmbeddedTmpl : undefined;
}

function referenceWords(
  before: ReadonlyMap<string, ReadonlySet<string>>,
  after: ReadonlyMap<string, ReadonlySet<string>>,
): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].sort().flatMap((name) => {
    const [was, is] = [before.get(name), after.get(name)];
    if (!was) return [`reads ${name} (${listed([...is!].sort())})`];
    if (!is) return [`no longer reads ${name} (${listed([...was].sort())})`];
    const added = [...is].filter((key) => !was.has(key)).sort();
    const removed = [...was].filter((key) => !is.has(key)).sort();
    return [
      ...(added.length > 0 ? [`reads ${listed(added)} of ${name}`] : []),
      ...(removed.length > 0 ? [`no longer reads ${listed(removed)} of ${name}`] : []),
    ];
  });
}

/** Counts added and removed lines regardless of their position, such as "2 lines added, 1 line removed". */
function lineWords(before: string, after: string): string {
  const [was, is] = [before, after].map((text) => text.split("\n"));
  const extra = (of: readonly string[], over: readonly string[]): number => {
    const left = new Map<string, number>();
    for (const line of over) left.set(line, (left.get(line) ?? 0) + 1);
    return of.filter((line) => {
      const count = left.get(line) ?? 0;
      left.set(line, count - 1);
      return count <= 0;
    }).length;
  };
  const [added, removed] = [extra(is, was), extra(was, is)];
  const lines = (n: number, what: string): string => `${pluralize(n, "line")} ${what}`;
  if (added + removed === 0) return "lines reordered";
  return [...(added > 0 ? [lines(added, "added")] : []), ...(removed > 0 ? [lines(removed, "removed")] : [])].join(
    ", ",
  );
}
