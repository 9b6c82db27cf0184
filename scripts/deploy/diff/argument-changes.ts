/** Describes the changed arguments of a Terraform block or a settings file, without secret values. Has no side effects. */
import { concealUrl } from "../../../contracts/url-credentials";
import { isRecord } from "../../command/json";
import { findChangedLeaves, type LeafChange } from "./json-diff";
import { isSecretName, REDACTED_SECRET_PLACEHOLDER, redactRecognizedSecrets } from "./secrets";
import {
  describeChangeWithoutValues,
  formatBeforeAndAfter,
  formatRedactedFileLine,
  formatRedactedValue,
  formatValueChange,
} from "./value-changes";

/** Matches arguments that hold credentials. Without a provider's schema, only the name shows that one is sensitive. */
const SENSITIVE_ARGUMENT = /secret|token|password|private_key|api_key|http_auth|user_data/i;
/** Matches an HCL block of one line, such as an ACL rule. */
const ONE_LINE_BLOCK = /\{\n\s*([^\n{}]*)\n\s*\}/g;
/** Matches the path of an alert's or heartbeat's destination in a settings file, or of the name of its secret. */
const ALERT_DESTINATION = /^(alerts\.(?:destination|deadManUrl))(\.secret)?$/;

/** Returns one line per changed value, and the added and removed lines of each text or list. */
export function describeArgumentChanges(before: unknown, after: unknown, path: readonly string[] = []): string[] {
  return findChangedLeaves(before, after, path).flatMap(describeLeaf);
}

function describeLeaf({ path, before, after }: LeafChange): string[] {
  const name = formatRedactedValue(path.join(".") || "value");
  const [, field, inner] = ALERT_DESTINATION.exec(name) ?? [];
  if (field) {
    const [was, is] = [before, after].map((value) => formatDestination(inner && value ? { secret: value } : value));
    return [`${field} ${formatBeforeAndAfter(was, is)}`];
  }
  if (path.some((key) => isSecretName(key) || SENSITIVE_ARGUMENT.test(key)))
    return [describeChangeWithoutValues(name, before, after)];
  // Describe each field of an added or removed block, so that its sensitive fields are hidden too.
  const [was, is] = [before, after].map((value) => (holdsBlocks(value) ? Object.entries(value) : []));
  if (was.length + is.length > 0) return describeArgumentChanges(Object.fromEntries(was), Object.fromEntries(is), path);
  if ([before, after].some((value) => Array.isArray(value) || String(value).includes("\n")))
    return describeLineChanges(name, splitLines(before), splitLines(after));
  if ((before ?? undefined) === undefined) return [`${name} is new: ${formatRedactedValue(after)}`];
  if ((after ?? undefined) === undefined) return [`${name} is removed (was ${formatRedactedValue(before)})`];
  return [`${name} ${formatValueChange(before, after)}`];
}

/** Names a destination's secret or host. An earlier revision's URL may have a key in any other part. */
function formatDestination(value: unknown): string {
  if (typeof value === "string") return concealUrl(value, REDACTED_SECRET_PLACEHOLDER);
  return isRecord(value) ? `the secret ${formatRedactedValue(value.secret)}` : "none";
}

function holdsBlocks(value: unknown): value is object {
  return isRecord(value) || (Array.isArray(value) && value.some(holdsBlocks));
}

/** Splits a text or a list into lines. Redacts first, because a private key spans several lines. */
function splitLines(value: unknown): string[] {
  return redactRecognizedSecrets([value ?? []].flat().join("\n"))
    .replace(ONE_LINE_BLOCK, "{ $1 }")
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
}

function describeLineChanges(name: string, before: readonly string[], after: readonly string[]): string[] {
  const lines = [
    ...subtractLines(before, after).map((line) => `${name}: - ${formatRedactedFileLine(line)}`),
    ...subtractLines(after, before).map((line) => `${name}: + ${formatRedactedFileLine(line)}`),
  ];
  return lines.length > 0 ? lines : [`${name}: the order, the spacing or a hidden part changes`];
}

/** Removes from `lines` one occurrence of each line of `others`. */
export function subtractLines(lines: readonly string[], others: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const line of others) counts.set(line, (counts.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = counts.get(line) ?? 0;
    counts.set(line, count - 1);
    return count <= 0;
  });
}
