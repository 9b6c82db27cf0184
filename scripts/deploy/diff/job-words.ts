/**
 * Describes the changes to a Nomad job, such as "count 2 to 3" or "memory 512 to 1024 MB". A field without a rule is
 * described by its path. Has no side effects.
 */
import { Duration } from "../../../contracts/units";
import { listed } from "../preview/words";
import { pluralize } from "../../command/format";
import { isRecord } from "../../command/json";
import { changedLeaves, type LeafChange } from "./leaves";
import { isSecretName, withoutSecrets } from "./secrets";
import { changeText, hiddenText, imageWords, pairText, templateWords, valueText } from "./texts";

export interface Sentence {
  readonly text: string;
  /** Set if the change would separate a stateful job from its data. */
  readonly movesData?: true;
}

export type Json = Readonly<Record<string, unknown>>;

/** Location of a changed field: in the job, in a group, or in a task. */
interface Place {
  /** Prefix of the description, such as "task api, ". Empty unless the field is in a task and the job has several. */
  readonly of: string;
  readonly key: readonly string[];
}

/** Describes each difference between two versions of a job, without duplicates. */
export function jobSentences(before: Json, after: Json): Sentence[] {
  const severalTasks = tasksOf(before) > 1 || tasksOf(after) > 1;
  const sentences = changedLeaves(before, after).flatMap((leaf) => sentencesOf(leaf, placeOf(leaf.path, severalTasks)));
  return sentences.filter(({ text }, index) => sentences.findIndex((other) => other.text === text) === index);
}

function tasksOf(job: Json): number {
  return listOf(job.TaskGroups).reduce((sum, group) => sum + listOf(group.Tasks).length, 0);
}

function listOf(value: unknown): Record<string, unknown>[] {
  return Array.isArray(value) ? value.filter(isRecord) : [];
}

function placeOf(path: readonly string[], severalTasks: boolean): Place {
  if (path[0] !== "TaskGroups") return { of: "", key: path };
  const [, group, part, task, ...rest] = path;
  if (part === undefined) return { of: "", key: [`group ${group}`] };
  if (part !== "Tasks" || task === undefined) return { of: "", key: path.slice(2) };
  return rest.length === 0
    ? { of: "", key: [`task ${task}`] }
    : { of: severalTasks ? `task ${task}, ` : "", key: rest };
}

type Rule = readonly [
  pattern: RegExp,
  words: (leaf: LeafChange, match: RegExpExecArray) => string | readonly Sentence[],
];

const fromTo =
  (what: string, unit = "") =>
  ({ before, after }: LeafChange): string =>
    `${what} ${changeText(before, after)}${unit}`;
const time =
  (what: string) =>
  ({ before, after }: LeafChange): string =>
    `${what} ${nanoseconds(before)} to ${nanoseconds(after)}`;
const nanoseconds = (value: unknown): string =>
  typeof value === "number" ? Duration.ms(Math.round(value / 1e6)).toString() : valueText(value);

/**
 * Rules that describe a changed field; the first match wins. Patterns match the field's path within its task, group or
 * job, joined by "/".
 */
const RULES: readonly Rule[] = [
  [/^Count$/, fromTo("count")],
  [/^Resources\/MemoryMB$/, fromTo("memory", " MB")],
  [/^Resources\/MemoryMaxMB$/, fromTo("memory limit", " MB")],
  [/^Resources\/CPU$/, fromTo("CPU", " MHz")],
  [/^Priority$/, fromTo("priority")],
  [/^Config\/image$/, ({ before, after }) => imageWords(before, after)],
  [
    /^Config\/(args|command|entrypoint)$/,
    ({ before, after }, [, what]) => `${what} ${pairText(commandText(before), commandText(after))}`,
  ],
  [/^Env\/(.+)$/, ({ before, after }, [, name]) => memberText(`environment ${name}`, before, after)],
  [
    /^Templates\/(.+?)(?:\/(EmbeddedTmpl))?$/,
    ({ before, after }, [, file]) => templateWords(file, before, after).map((text) => ({ text })),
  ],
  [/^Meta\/variables$/, () => "its Nomad variables changed, so it is redeployed"],
  // Nomad replaces a job's allocations when its Meta changes.
  [/^Meta\/rationale$/, () => "its rationale changed, so it is redeployed"],
  [
    /^(KillTimeout|ShutdownDelay)$/,
    (leaf, [, key]) => time(key === "KillTimeout" ? "kill timeout" : "shutdown delay")(leaf),
  ],
  [/^KillSignal$/, fromTo("kill signal")],
  [/^Update\/Canary$/, fromTo("canaries")],
  [
    /^Update\/(AutoRevert|AutoPromote)$/,
    ({ after }, [, key]) =>
      `${key === "AutoRevert" ? "auto-revert" : "auto-promote"}: ${after === true ? "on" : "off"}`,
  ],
  [/^Constraints\/([^/]+)(?:\/(.+))?$/, (leaf, [, attribute, key]) => [constraintWords(attribute, key, leaf)]],
  [
    /^Volumes\/([^/]+)(?:\/(.+))?$/,
    ({ before, after }, [, volume, key]) => [
      {
        text:
          key === undefined
            ? memberText(`volume ${volume}`, before, after, volumeText)
            : `volume ${volume}: ${key} ${changeText(before, after)}`,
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
            ? memberText(`mount of volume ${volume}`, before, after, ({ Destination }) => String(Destination))
            : `mount of volume ${volume}: ${key} ${changeText(before, after)}`,
        ...(before === undefined ? {} : { movesData: true as const }),
      },
    ],
  ],
  [
    /^Networks\/.*?(ReservedPorts|DynamicPorts)\/([^/]+)(?:\/(.+))?$/,
    ({ before, after }, [, , label, key]) =>
      key === undefined
        ? memberText(`port ${label}`, before, after, ({ Value, To }) => String(Value ?? To ?? "any"))
        : `port ${label}: ${key === "Value" ? "number" : key === "To" ? "number in the container" : key} ${changeText(before, after)}`,
  ],
  [
    /^Services\/([^/]+)\/Checks\/([^/]+)(?:\/(.+))?$/,
    (leaf, [, service, check, key]) =>
      key === undefined
        ? memberText(`check "${check}" of ${service}`, leaf.before, leaf.after)
        : `check "${check}" of ${service}: ${timed(key, leaf)}`,
  ],
  [/^Services\/([^/]+)$/, ({ before, after }, [, service]) => memberText(`service ${service}`, before, after)],
  [/^Vault\/Role$/, fromTo("Vault role")],
  [
    /^Vault$/,
    ({ before }) => (before === undefined ? "it gets a Vault token of its own" : "it no longer gets a Vault token"),
  ],
  [
    /^(RestartPolicy|ReschedulePolicy|Update|Migrate|Disconnect|Periodic)\/(.+)$/,
    (leaf, [, block, key]) => `${POLICY[block]}: ${timed(key, leaf)}`,
  ],
  [/^(Namespace|Type|ID|Region)$/, (leaf, [, key]) => fromTo(key === "ID" ? "job id" : key.toLowerCase())(leaf)],
];

const POLICY: Readonly<Record<string, string>> = {
  RestartPolicy: "restarts",
  ReschedulePolicy: "rescheduling",
  Update: "updates",
  Migrate: "migration",
  Disconnect: "disconnect",
  Periodic: "schedule",
};
const TIMES =
  /^(Delay|Interval|MaxDelay|Timeout|MinHealthyTime|HealthyDeadline|ProgressDeadline|LostAfter|StopOnClientAfter)$/;

function timed(key: string, { before, after }: LeafChange): string {
  const text = TIMES.test(key) ? nanoseconds : valueText;
  return `${key.replace(/([a-z])([A-Z])/g, "$1 $2").toLowerCase()} ${text(before)} to ${text(after)}`;
}

function sentencesOf(leaf: LeafChange, { of, key }: Place): Sentence[] {
  // A guardrail keeps secrets out of jobs, but a job deployed without that guardrail may contain one.
  if (isSecretName(key.at(-1)!))
    return [{ text: of + hiddenText(key.join(".").replace(/^Env\./, "environment "), leaf.before, leaf.after) }];
  const path = key.join("/");
  for (const [pattern, words] of RULES) {
    const match = pattern.exec(path);
    if (!match) continue;
    const result = words(leaf, match);
    const sentences = typeof result === "string" ? [{ text: result }] : result;
    return sentences.map((sentence) => ({ ...sentence, text: of + sentence.text }));
  }
  return [{ text: `${of}${memberText(key.join("."), leaf.before, leaf.after)}` }];
}

/** Describes a named item as new, removed or changed. */
function memberText(
  what: string,
  before: unknown,
  after: unknown,
  shown: (value: Record<string, unknown>) => string = () => "",
): string {
  const short = (value: unknown): string => (isRecord(value) ? shown(value) : valueText(value));
  const said = (value: unknown): string => (short(value) === "" ? "" : ` (${short(value)})`);
  if (before === undefined || before === null) return `${what} is new${said(after)}`;
  if (after === undefined || after === null) return `${what} is removed${said(before)}`;
  return `${what} ${isRecord(before) || isRecord(after) ? pairText(short(before), short(after)) : changeText(before, after)}`;
}

const volumeText = ({ Type, Source }: Record<string, unknown>): string => [Type, Source].filter(Boolean).join(" ");
const commandText = (value: unknown): string =>
  value === undefined ? "the image's default" : `\`${withoutSecrets([value].flat().join(" "))}\``;

/**
 * Describes a changed constraint. Changing the node that a job is pinned to sets `movesData`, because its volume stays
 * on the old node.
 */
function constraintWords(attribute: string, key: string | undefined, { before, after }: LeafChange): Sentence {
  const text = (value: unknown): string =>
    isRecord(value) ? `${String(value.LTarget)} ${String(value.Operand)} ${String(value.RTarget)}` : valueText(value);
  const moves = /unique/.test(attribute) && before !== undefined ? { movesData: true as const } : {};
  if (key === "RTarget")
    return { text: `it must run where ${attribute} is ${text(after)}, no longer ${text(before)}`, ...moves };
  if (key !== undefined) return { text: `constraint on ${attribute}: ${key} ${changeText(before, after)}`, ...moves };
  return {
    text: before === undefined ? `it must run where ${text(after)}` : `it need no longer run where ${text(before)}`,
    ...moves,
  };
}

/**
 * Describes how Nomad rolls out a job change, and whether that interrupts the service. Undefined if nothing changed.
 */
export function effectOf(before: Json, after: Json): string | undefined {
  const [group] = listOf(after.TaskGroups);
  if (!group || jobSentences(before, after).length === 0) return undefined;
  const { Canary: canaries = 0 } = (group.Update ?? {}) as { Canary?: number };
  if (after.Type === "sysbatch" || after.Periodic !== undefined) return "its next run uses the new version";
  if (onlyCount(before, after)) return "running allocations are not restarted";
  if (Number(canaries) > 0)
    return `${pluralize(Number(canaries), "canary", "canaries")} first, then one allocation at a time`;
  return after.Type === "system"
    ? "one node at a time"
    : "the allocation is stopped, then replaced: a short interruption";
}

function onlyCount(before: Json, after: Json): boolean {
  const leaves = changedLeaves(before, after);
  return leaves.every(({ path }) => path.at(-1) === "Count");
}

/** Describes the items added to and removed from a comma-separated list, or reports that it was reordered. */
export function listWords(before: string, after: string): string | undefined {
  const [was, is] = [before, after].map((text) => text.split(",").filter((member) => member !== ""));
  const added = is.filter((member) => !was.includes(member));
  const removed = was.filter((member) => !is.includes(member));
  if (added.length + removed.length === 0)
    return is.length === was.length && before !== after ? "reordered" : undefined;
  return [
    ...(added.length > 0 ? [`with ${listed(added)}`] : []),
    ...(removed.length > 0 ? [`without ${listed(removed)}`] : []),
  ].join(", ");
}
