/**
 * Describes changes to a job's values, images and templates, including the secrets and variables that a template reads.
 */
import { secretVariable } from "../../../contracts/secrets";
import { joinWithAnd } from "../preview/shared-text";
import { isRecord } from "../../command/json";
import { pluralize } from "../../command/format";
import { redactRecognizedSecrets } from "./secrets";

/** Length at which a displayed value is truncated, to keep the pull request comment readable. */
const MAX_VALUE_LENGTH = 80;
/** Number of hex digits in an abbreviated image digest. */
const SHORT_DIGEST_LENGTH = 12;

/** Formats a value on one line, truncated and with secrets redacted. */
export function formatValue(value: unknown): string {
  if (value === undefined || value === null) return "none";
  const line = toRedactedLine(value);
  return line === "" ? '""' : formatExcerpt([...line], 0);
}

/** Formats a change, such as "4000 to 8000". For long values with a common prefix, shows the part where they differ. */
export function formatValueChange(before: unknown, after: unknown): string {
  const [was, is] = [before, after].map(formatValue);
  if (was !== is) return `${was} to ${is}`;
  const [old, now] = [before, after].map((value) => [...toRedactedLine(value ?? "")]);
  const longest = old.length > now.length ? old : now;
  const at = longest.findIndex((_, place) => old[place] !== now[place]);
  return at < 0
    ? formatBeforeAndAfter(was, is)
    : `${formatExcerpt(old, at - MAX_VALUE_LENGTH / 4)} to ${formatExcerpt(now, at - MAX_VALUE_LENGTH / 4)}`;
}

export function formatBeforeAndAfter(before: string, after: string): string {
  return before === after ? `${before} (a hidden part changes)` : `${before} to ${after}`;
}

/** Reports that a value is new, removed or changed, without showing it. */
export function describeChangeWithoutValues(what: string, before: unknown, after: unknown): string {
  return `${what} ${(before ?? undefined) === undefined ? "is new" : (after ?? undefined) === undefined ? "is removed" : "changes"} (value not shown)`;
}

function toRedactedLine(value: unknown): string {
  const text = redactRecognizedSecrets(typeof value === "string" ? value : JSON.stringify(value));
  // Escape invisible characters, which could disguise the text or control the terminal.
  return text
    .replace(/\s+/g, " ")
    .replace(/[\p{Cc}\p{Cf}]/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);
}

/**
 * Returns an excerpt from `start`, with an ellipsis at each cut. Takes code points, so that no emoji is split in half.
 */
function formatExcerpt(characters: readonly string[], start: number): string {
  const from = Math.max(start, 0);
  return `${from > 0 ? "…" : ""}${characters.slice(from, from + MAX_VALUE_LENGTH).join("")}${characters.length > from + MAX_VALUE_LENGTH ? "…" : ""}`;
}

const UNPINNED_DIGEST = /^sha256:0{64}$/;

/** Describes an image change, such as "image tv-goldviewfx-backend: sha256:1234… to sha256:abcd…". */
export function describeImageChange(before: unknown, after: unknown): string {
  const [was, is] = [parseImage(before), parseImage(after)];
  if (!was) return `image ${formatImage(is)}`;
  if (!is) return `image ${formatImage(was)} is removed`;
  if (was.repository === is.repository)
    return `image ${was.repository}: ${formatImageVersion(was.version)} to ${formatImageVersion(is.version)}`;
  return `image ${formatImage(was)} to ${formatImage(is)}`;
}

interface Image {
  readonly repository: string;
  readonly version: string;
}

function parseImage(image: unknown): Image | undefined {
  if (typeof image !== "string") return undefined;
  const [, repository, pinned, tag] = /^(.*?)(?:@(sha256:[0-9a-f]+)|:([^/:@]+))?$/.exec(image)!;
  return { repository, version: pinned ?? tag ?? "" };
}

const formatImage = (image: Image | undefined): string =>
  image ? `${image.repository} ${formatImageVersion(image.version)}` : "none";

function formatImageVersion(version: string): string {
  if (UNPINNED_DIGEST.test(version)) return "no digest (not pinned)";
  return version.startsWith("sha256:") ? `sha256:${version.slice(7, 7 + SHORT_DIGEST_LENGTH)}…` : version || "no tag";
}

const variableName = (path: string): string => `${path.startsWith(secretVariable("")) ? "secret" : "variable"} ${path}`;

/** Finds the keys of Vault secrets and Nomad variables that a part of a template uses. */
function findReferencedKeys(text: string): string[] {
  return [
    ...text.matchAll(/\.Data\.data\.([A-Za-z_]\w*)|index \.Data\.data "([^"]+)"/g),
    ...text.matchAll(/\{\{ *\.([A-Za-z_]\w*)\.Value|\(index \. "([^"]+)"\)\.Value/g),
  ].map(([, dotted, quoted]) => dotted ?? quoted);
}

/** Finds the Vault secrets and Nomad variables that a template reads, each with the keys that it uses. */
function findTemplateReferences(text: string): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>();
  for (const [, kind, path, block] of text.matchAll(
    /\{\{-? *with (secret|nomadVar) "([^"]+)" *-?\}\}(.*?)(?=\{\{-? *with (?:secret|nomadVar) |$)/gs,
  )) {
    const name = kind === "secret" ? `secret ${path.replace("/data/", "/")}` : variableName(path);
    const keys = found.get(name) ?? new Set<string>();
    for (const key of findReferencedKeys(block)) keys.add(key);
    found.set(name, keys);
  }
  return found;
}

/**
 * Describes a template change: the secrets and variables that it starts or stops reading, and the number of other
 * changed lines. Never shows a line, which may contain a secret.
 * @param before the template object or its text; undefined if the template is new
 */
export function describeTemplateChange(file: string, before: unknown, after: unknown): string[] {
  const [was, is] = [templateText(before), templateText(after)];
  if (was === undefined && is === undefined) return [`file ${file}: ${formatValueChange(before, after)}`];
  const references = describeReferenceChanges(findTemplateReferences(was ?? ""), findTemplateReferences(is ?? ""));
  if (was === undefined) return [`file ${file} is new`, ...references];
  if (is === undefined) return [`file ${file} is removed`, ...references];
  if (references.length === 0) return [`file ${file}: ${describeLineChanges(was, is)}`];
  const [restWas, restIs] = [omitReferenceLines(was, is), omitReferenceLines(is, was)];
  return restWas === restIs ? references : [...references, `file ${file}: ${describeLineChanges(restWas, restIs)}`];
}

/** Matches an action that opens or closes the block in which a secret or variable is read. */
const BLOCK_ACTION = /\{\{-? *(?:(?:with secret|with nomadVar|if nomadVarExists) "[^"]+"|end) *-?\}\}/g;

/**
 * Removes from a template what `describeReferenceChanges` reports: the actions around each block, and the lines that
 * use a key that the other version does not.
 */
function omitReferenceLines(template: string, otherVersion: string): string {
  const otherKeys = new Set(findReferencedKeys(otherVersion));
  return template
    .replace(BLOCK_ACTION, "")
    .split("\n")
    .filter((line) => line !== "" && findReferencedKeys(line).every((key) => otherKeys.has(key)))
    .join("\n");
}

function templateText(template: unknown): string | undefined {
  if (typeof template === "string") return template;
  return isRecord(template) && typeof template.EmbeddedTmpl === "string" ? template.EmbeddedTmpl : undefined;
}

function describeReferenceChanges(
  before: ReadonlyMap<string, ReadonlySet<string>>,
  after: ReadonlyMap<string, ReadonlySet<string>>,
): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].sort().flatMap((name) => {
    const [was, is] = [before.get(name), after.get(name)];
    if (!was) return [`reads ${name} (${joinWithAnd([...is!].sort())})`];
    if (!is) return [`no longer reads ${name} (${joinWithAnd([...was].sort())})`];
    const added = [...is].filter((key) => !was.has(key)).sort();
    const removed = [...was].filter((key) => !is.has(key)).sort();
    return [
      ...(added.length > 0 ? [`reads ${joinWithAnd(added)} of ${name}`] : []),
      ...(removed.length > 0 ? [`no longer reads ${joinWithAnd(removed)} of ${name}`] : []),
    ];
  });
}

/** Counts added and removed lines regardless of their position, such as "2 lines added, 1 line removed". */
function describeLineChanges(before: string, after: string): string {
  const [was, is] = [before, after].map((text) => (text === "" ? [] : text.split("\n")));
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
