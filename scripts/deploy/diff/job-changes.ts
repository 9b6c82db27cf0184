/**
 * Describes the changes to a Nomad job, such as "count 2 to 3" or "memory 512 to 1024 MB". A field that
 * `DESCRIPTION_RULES` does not cover is described by its JSON path. Has no side effects.
 */
import { Duration } from "../../../contracts/units";
import { joinWithAnd } from "../preview/descriptions";
import { pluralize } from "../../command/format";
import { isRecord } from "../../command/json";
import { describeImageChange, type ImageTagOrCommitByDigest } from "./image-changes";
import { findChangedLeaves, isSameJson, type LeafChange } from "./json-diff";
import { isSecretName, redactRecognizedSecrets } from "./secrets";
import { describeAlertChanges, describeTemplateChange } from "./template-changes";
import {
  formatValueChange,
  describeChangeWithoutValues,
  formatBeforeAndAfter,
  formatRedactedValue,
} from "./value-changes";

interface JobChangeDescription {
  readonly text: string;
  /** Set if the change would separate a stateful job from its data. */
  readonly movesData?: true;
}

export type JsonObject = Readonly<Record<string, unknown>>;

/** Location of a changed field: in the job, in a group, or in a task. */
interface FieldLocation {
  /** Prefix of the description, such as "task api, ". Empty unless the job has several tasks or groups. */
  readonly of: string;
  readonly key: readonly string[];
}

/** Describes each difference between two versions of a job, without duplicates. */
export function describeJobChanges(
  before: JsonObject,
  after: JsonObject,
  versions: ImageTagOrCommitByDigest = {},
): JobChangeDescription[] {
  const leaves = findChangedLeaves(before, after).flatMap(splitCollection);
  const ofAlerts = leaves.filter((leaf) => describeAlertChanges(leaf.before, leaf.after).length > 0);
  const sentences = [...new Set([...ofAlerts, ...leaves])].flatMap((leaf) =>
    describeLeafChange(leaf, locateField(leaf.path, [before, after]), versions),
  );
  if (sentences.length === 0 && !isSameJson(before, after)) return [{ text: "a list in the jobspec is reordered" }];
  return sentences.filter(({ text }, index) => sentences.findIndex((other) => other.text === text) === index);
}

/** Splits the addition or removal of a whole list or map (Env, Meta, Volumes) into one change per item. */
function splitCollection(leaf: LeafChange): LeafChange[] {
  const { before, after, path } = leaf;
  const empty =
    toRecordList(before ?? after).length > 0 ? [] : /^(Env|Meta|Volumes)$/.test(path.at(-1)!) ? {} : undefined;
  return empty ? findChangedLeaves(before ?? empty, after ?? empty, path) : [leaf];
}

function countTasks(job: JsonObject): number {
  return toRecordList(job.TaskGroups).reduce((sum, group) => sum + toRecordList(group.Tasks).length, 0);
}

function toRecordList(value: unknown): Record<string, unknown>[] {
  return Array.isArray(value) ? value.filter(isRecord) : [];
}

function locateField(path: readonly string[], jobs: readonly JsonObject[]): FieldLocation {
  const severalTasks = jobs.some((job) => countTasks(job) > 1);
  const severalGroups = jobs.some(({ TaskGroups }) => toRecordList(TaskGroups).length > 1);
  if (path[0] !== "TaskGroups") return { of: "", key: path };
  const [, group, part, task, ...rest] = path;
  if (part === undefined) return { of: "", key: [`group ${group}`] };
  if (part !== "Tasks" || task === undefined)
    return { of: severalGroups ? `group ${group}, ` : "", key: path.slice(2) };
  return rest.length === 0
    ? { of: "", key: [`task ${task}`] }
    : { of: severalTasks ? `task ${task}, ` : "", key: rest };
}

type DescriptionRule = readonly [
  pattern: RegExp,
  words: (
    leaf: LeafChange,
    match: readonly string[],
    versions: ImageTagOrCommitByDigest,
  ) => string | readonly JobChangeDescription[],
];

const valueChangeFormatter =
  (what: string, unit = "") =>
  ({ before, after }: LeafChange): string =>
    `${what} ${formatValueChange(before, after)}${unit}`;
const durationChangeFormatter =
  (what: string) =>
  ({ before, after }: LeafChange): string =>
    `${what} ${formatNanoseconds(before)} to ${formatNanoseconds(after)}`;
const formatNanoseconds = (value: unknown): string =>
  typeof value === "number" ? Duration.ms(Math.round(value / 1e6)).toString() : formatRedactedValue(value);

/**
 * Rules that describe a changed field; the first match wins. Patterns match the field's path within its task, group or
 * job, joined by "/".
 */
const DESCRIPTION_RULES: readonly DescriptionRule[] = [
  [/^Count$/, valueChangeFormatter("count")],
  [/^Resources\/MemoryMB$/, valueChangeFormatter("memory", " MB")],
  [
    /^Resources\/MemoryMaxMB$/,
    // Without MemoryMaxMB, Nomad limits the task to MemoryMB.
    ({ parents = [] }) =>
      `memory limit ${parents.map(({ MemoryMB, MemoryMaxMB }) => MemoryMaxMB || MemoryMB).join(" to ")} MB`,
  ],
  [/^Resources\/CPU$/, valueChangeFormatter("CPU", " MHz")],
  [/^Priority$/, valueChangeFormatter("priority")],
  [/^Config\/image$/, ({ before, after }, _, versions) => describeImageChange(before, after, versions)],
  [
    /^Config\/(args|command|entrypoint)$/,
    ({ before, after }, [, what]) => `${what} ${formatBeforeAndAfter(formatCommand(before), formatCommand(after))}`,
  ],
  [/^Env\/(.+)$/, ({ before, after }, [, name]) => describeItemChange(`environment ${name}`, before, after)],
  [
    /^Templates\/([^/]+)(?:\/EmbeddedTmpl)?$/,
    ({ before, after }, [, file]) => describeTemplateChange(file, before, after).map((text) => ({ text })),
  ],
  [/^Templates\/([^/]+)\/(.+)$/, (leaf, [, file, key]) => `file ${file}: ${describeSettingChange(key, leaf)}`],
  [/^Meta\/variables$/, () => "its Nomad variables changed, so it is redeployed"],
  // Meta.rationale is only explanatory text, but Nomad replaces a job's allocations whenever its Meta changes.
  [/^Meta\/rationale$/, () => "its rationale changed, so it is redeployed"],
  [
    /^(KillTimeout|ShutdownDelay)$/,
    (leaf, [, key]) => durationChangeFormatter(key === "KillTimeout" ? "kill timeout" : "shutdown delay")(leaf),
  ],
  [/^KillSignal$/, valueChangeFormatter("kill signal")],
  [/^Update\/Canary$/, valueChangeFormatter("canaries")],
  [
    /^Update\/(AutoRevert|AutoPromote)$/,
    ({ after }, [, key]) =>
      `${key === "AutoRevert" ? "auto-revert" : "auto-promote"}: ${after === true ? "on" : "off"}`,
  ],
  [/^Constraints\/([^/]+)(?:\/(.+))?$/, (leaf, [, attribute, key]) => [describeConstraintChange(attribute, key, leaf)]],
  [
    /^Volumes\/([^/]+)(?:\/(.+))?$/,
    ({ before, after }, [, volume, key]) => [
      {
        text:
          key === undefined
            ? describeItemChange(`volume ${volume}`, before, after, formatVolume)
            : `volume ${volume}: ${key} ${formatValueChange(before, after)}`,
        ...(key === "ReadOnly" || before === undefined ? {} : { movesData: true as const }),
      },
    ],
  ],
  [
    /^VolumeMounts\/([^/]+)(?:\/(.+))?$/,
    ({ before, after }, [, volume, key]) => [
      {
        text:
          key === undefined
            ? describeItemChange(`mount of volume ${volume}`, before, after, ({ Destination }) => String(Destination))
            : `mount of volume ${volume}: ${key} ${formatValueChange(before, after)}`,
        ...(before === undefined ? {} : { movesData: true as const }),
      },
    ],
  ],
  [
    /^Networks\/.*?(ReservedPorts|DynamicPorts)\/([^/]+)(?:\/(.+))?$/,
    ({ before, after }, [, , label, key]) =>
      key === undefined
        ? describeItemChange(`port ${label}`, before, after, ({ Value, To }) => String(Value ?? To ?? "any"))
        : `port ${label}: ${key === "Value" ? "number" : key === "To" ? "number in the container" : key} ${formatValueChange(before, after)}`,
  ],
  [
    /^Services\/([^/]+)\/Checks\/([^/]+)(?:\/(.+))?$/,
    (leaf, [, service, check, key]) =>
      key === undefined
        ? describeItemChange(`check "${check}" of ${service}`, leaf.before, leaf.after)
        : `check "${check}" of ${service}: ${describeSettingChange(key, leaf)}`,
  ],
  [/^Services\/([^/]+)$/, ({ before, after }, [, service]) => describeItemChange(`service ${service}`, before, after)],
  [/^Vault\/Role$/, valueChangeFormatter("Vault role")],
  [
    /^Vault$/,
    ({ before }) => (before === undefined ? "it gets a Vault token of its own" : "it no longer gets a Vault token"),
  ],
  [
    /^(RestartPolicy|ReschedulePolicy|Update|Migrate|Disconnect|Periodic)\/(.+)$/,
    (leaf, [, block, key]) => `${POLICY_LABELS[block]}: ${describeSettingChange(key, leaf)}`,
  ],
  [
    /^(Namespace|Type|ID|Region)$/,
    (leaf, [, key]) => valueChangeFormatter(key === "ID" ? "job id" : key.toLowerCase())(leaf),
  ],
];

const POLICY_LABELS: Readonly<Record<string, string>> = {
  RestartPolicy: "restarts",
  ReschedulePolicy: "rescheduling",
  Update: "updates",
  Migrate: "migration",
  Disconnect: "disconnect",
  Periodic: "schedule",
};
const DURATION_FIELD =
  /^(CheckRestart\/Grace|Wait\/M(in|ax)|Delay|Interval|MaxDelay|Timeout|MinHealthyTime|HealthyDeadline|ProgressDeadline|LostAfter|StopOnClientAfter)$/;

function describeSettingChange(key: string, { before, after }: LeafChange): string {
  const text = DURATION_FIELD.test(key) ? formatNanoseconds : formatRedactedValue;
  return `${key
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .replaceAll("/", " ")
    .toLowerCase()} ${text(before)} to ${text(after)}`;
}

function describeLeafChange(
  leaf: LeafChange,
  { of, key }: FieldLocation,
  versions: ImageTagOrCommitByDigest,
): JobChangeDescription[] {
  // Hide the value of a field whose name suggests a secret: a job deployed without the guardrail against secrets may
  // contain one.
  if (isSecretName(key.at(-1)!))
    return [
      {
        text:
          of + describeChangeWithoutValues(key.join(".").replace(/^Env\./, "environment "), leaf.before, leaf.after),
      },
    ];
  // Escape slashes within a key, such as a file path, so that they do not match as path separators.
  const path = key.map((part) => part.replaceAll("/", "\0")).join("/");
  for (const [pattern, words] of DESCRIPTION_RULES) {
    const match = pattern.exec(path)?.map((part) => part?.replaceAll("\0", "/"));
    if (!match) continue;
    const result = words(leaf, match, versions);
    const sentences = typeof result === "string" ? [{ text: result }] : result;
    return sentences.map((sentence) => ({ ...sentence, text: of + sentence.text }));
  }
  return [{ text: `${of}${describeItemChange(key.join("."), leaf.before, leaf.after)}` }];
}

/** Describes a named item as new, removed or changed. */
function describeItemChange(
  what: string,
  before: unknown,
  after: unknown,
  shown: (value: Record<string, unknown>) => string = () => "",
): string {
  const short = (value: unknown): string => (isRecord(value) ? shown(value) : formatRedactedValue(value));
  const suffix = (value: unknown): string => (short(value) === "" ? "" : ` (${short(value)})`);
  if (before === undefined || before === null) return `${what} is new${suffix(after)}`;
  if (after === undefined || after === null) return `${what} is removed${suffix(before)}`;
  return `${what} ${isRecord(before) || isRecord(after) ? formatBeforeAndAfter(short(before), short(after)) : formatValueChange(before, after)}`;
}

const formatVolume = ({ Type, Source }: Record<string, unknown>): string => [Type, Source].filter(Boolean).join(" ");
const formatCommand = (value: unknown): string =>
  value === undefined ? "the image's default" : `\`${redactRecognizedSecrets([value].flat().join(" "))}\``;

/**
 * Describes a changed constraint. Changing the node that a job is pinned to sets `movesData`, because its volume stays
 * on the old node.
 */
function describeConstraintChange(
  attribute: string,
  key: string | undefined,
  { before, after, parents = [] }: LeafChange,
): JobChangeDescription {
  const text = (value: unknown): string =>
    isRecord(value)
      ? [value.LTarget, value.Operand, value.RTarget].filter(Boolean).join(" ")
      : formatRedactedValue(value);
  const moves = /unique/.test(attribute) && before !== undefined ? { movesData: true as const } : {};
  if (key !== undefined)
    return { text: `it must run where ${text(parents[1])}, instead of ${text(parents[0])}`, ...moves };
  return {
    text: before === undefined ? `it must run where ${text(after)}` : `it need no longer run where ${text(before)}`,
    ...moves,
  };
}

/**
 * Describes how Nomad rolls out a job change, and whether that interrupts the service. Undefined if nothing changed.
 */
export function describeRolloutEffect(before: JsonObject, after: JsonObject): string | undefined {
  const [group] = toRecordList(after.TaskGroups);
  if (!group || isSameJson(before, after)) return undefined;
  const { Canary: canaries = 0 } = (group.Update ?? {}) as { Canary?: number };
  if (after.Type === "sysbatch" || after.Periodic !== undefined) return "its next run uses the new version";
  if (isInPlaceChange(before, after)) return "running allocations are not restarted";
  if (Number(canaries) > 0)
    return `${pluralize(Number(canaries), "canary", "canaries")} first, then ${
      Number(canaries) < Number(group.Count) ? "one allocation at a time" : "the old allocations stop"
    }`;
  return after.Type === "system"
    ? "one node at a time"
    : "the allocation is stopped, then replaced: a short interruption";
}

/** Returns whether only fields change that Nomad applies without replacing an allocation. */
function isInPlaceChange(before: JsonObject, after: JsonObject): boolean {
  const leaves = findChangedLeaves(before, after);
  const inPlace = /^(Priority|TaskGroups\/[^/]+\/(Count|Update|Migrate|ReschedulePolicy))(\/|$)/;
  return leaves.length > 0 && leaves.every(({ path }) => inPlace.test(path.join("/")));
}

/** Describes the items added to and removed from a comma-separated list, or reports that it was reordered. */
export function describeCommaSeparatedListChange(before: string, after: string): string | undefined {
  const [was, is] = [before, after].map((text) => text.split(",").filter((member) => member !== ""));
  const [old, current] = [new Set(was), new Set(is)];
  const added = is.filter((member) => !old.has(member));
  const removed = was.filter((member) => !current.has(member));
  if (added.length + removed.length === 0)
    return is.length === was.length && before !== after ? "reordered" : undefined;
  return [
    ...(added.length > 0 ? [`with ${joinWithAnd(added)}`] : []),
    ...(removed.length > 0 ? [`without ${joinWithAnd(removed)}`] : []),
  ].join(", ");
}
