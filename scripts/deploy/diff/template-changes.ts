/** Describes a changed template: its settings, and the secrets and variables that it reads. */
import { getSecretVariablePath } from "../../../contracts/secrets";
import { pluralize } from "../../command/format";
import { isRecord, parseJson } from "../../command/json";
import { joinWithAnd } from "../preview/descriptions";
import { describeArgumentChanges, subtractLines } from "./argument-changes";
import { formatValueChange } from "./value-changes";

/** Matches a task's configuration files, which are safe to show: the synth-time guardrails keep secrets out of them. */
const SETTINGS_FILE = /^local\/.*\.(json|cfg|conf|map|env|sh)$/;
const MAX_SETTINGS_PER_FILE = 10;

const variableName = (path: string): string =>
  `${path.startsWith(getSecretVariablePath("")) ? "secret" : "variable"} ${path}`;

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
 * Describes a template change: the secrets and variables that it starts or stops reading, and its other changes.
 * @param before the template object or its text; undefined if the template is new
 */
export function describeTemplateChange(file: string, before: unknown, after: unknown): string[] {
  const [was, is] = [templateText(before), templateText(after)];
  if (was === undefined && is === undefined) return [`file ${file}: ${formatValueChange(before, after)}`];
  const references = describeReferenceChanges(findTemplateReferences(was ?? ""), findTemplateReferences(is ?? ""));
  if (was === undefined) return [`file ${file} is new`, ...references];
  if (is === undefined) return [`file ${file} is removed`, ...references];
  if (references.length === 0) return describeTextChanges(file, was, is);
  const [restWas, restIs] = [omitReferenceLines(was, is), omitReferenceLines(is, was)];
  return restWas === restIs ? references : [...references, ...describeTextChanges(file, restWas, restIs)];
}

/** Matches a template directive, such as `{{ with secret "…" }}` or `{{ end }}`, around a secret or Nomad variable. */
const BLOCK_ACTION = /\{\{-? *(?:(?:with secret|with nomadVar|if nomadVarExists) "[^"]+"|end) *-?\}\}/g;

/**
 * Removes the parts of a template that `describeReferenceChanges` already reports: the `{{ with … }}` and `{{ end }}`
 * directives, and the lines that use a secret or variable key that `otherVersion` does not use.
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

/** Describes a template's text changes. Values are shown only for configuration files, as others may hold secrets. */
function describeTextChanges(file: string, before: string, after: string): string[] {
  const counts = `file ${file}: ${describeLineChanges(before, after)}`;
  if (!SETTINGS_FILE.test(file)) {
    const [was, is] = [before, after].map((text) => text.replace(BLOCK_ACTION, "").split("\n"));
    const names = [...subtractLines(was, is), ...subtractLines(is, was)].flatMap(
      (line) => /^[A-Z][A-Z0-9_]*(?==.)/.exec(line) ?? [],
    );
    return [file.endsWith(".env") && names.length > 0 ? `${counts} (${[...new Set(names)].join(", ")})` : counts];
  }
  const [was, is] = [before, after].map((text) => parseJson(text));
  const changes = new Set(
    isRecord(was) && isRecord(is)
      ? [...describeAlertChanges(before, after), ...describeArgumentChanges(was, is)]
      : describeArgumentChanges(`${before}\n`, `${after}\n`, ["text"]).map((line) => line.slice("text: ".length)),
  );
  const shown = [...changes].slice(0, MAX_SETTINGS_PER_FILE).map((change) => `file ${file}: ${change}`);
  if (changes.size === 0) return [counts];
  return changes.size > shown.length ? [...shown, `${counts} in all`] : shown;
}

/** Describes the changed alert settings of a settings file. They are listed first, so that no limit hides them. */
export function describeAlertChanges(before: unknown, after: unknown): string[] {
  const [was, is] = [before, after].map((template) => {
    const settings = parseJson(templateText(template) ?? "");
    return isRecord(settings) ? settings.alerts : undefined;
  });
  return describeArgumentChanges(was, is, ["alerts"]);
}

/** Counts added and removed lines regardless of their position, such as "2 lines added, 1 line removed". */
function describeLineChanges(before: string, after: string): string {
  const [was, is] = [before, after].map((text) => (text === "" ? [] : text.split("\n")));
  const [added, removed] = [subtractLines(is, was).length, subtractLines(was, is).length];
  const lines = (n: number, what: string): string => `${pluralize(n, "line")} ${what}`;
  if (added + removed === 0) return "lines reordered";
  return [...(added > 0 ? [lines(added, "added")] : []), ...(removed > 0 ? [lines(removed, "removed")] : [])].join(
    ", ",
  );
}
