/** Finds placeholders: values from the example environment (example.ts) that the operator has not replaced yet. */
import { ProblemError } from "../contracts/problem";
import { production, staging } from "./example";

export interface PlaceholderValue {
  /** Path of the field, for example `nodes[0].tailnetName`. */
  readonly path: string;
  readonly value: string;
}

/** Matches the example domains that RFC 2606 reserves, and the example's tailnet. */
const EXAMPLE_DOMAIN = /(^|[^\w-])example(-tailnet)?\.(com|net|org|ts\.net)\b/;
const PUBLIC_KEY_PREFIX = /^(ssh|ecdsa)-\S+ |^-----BEGIN /;
const ZERO_CHECKSUM = /^0{64}$/;
/**
 * Matches the IPv4 address of a node or server. Excludes the tailnet resolver 100.100.100.100 and 127.0.0.1, which are
 * valid everywhere.
 */
const MACHINE_ADDRESS = /\b(?!(100\.100\.100\.100|127\.0\.0\.1)\b)\d+\.\d+\.\d+\.\d+\b/;
/** Matches the environment sections that contain addresses to which gvfx commands connect. */
const CONNECTED_SECTIONS = /^(nodes|witness|nomad|consul|vault|images)\b/;

const exampleValues = [...collectStrings(production), ...collectStrings(staging)].map(({ value }) => value);
const exampleKeys = new Set(exampleValues.filter((value) => PUBLIC_KEY_PREFIX.test(value)));
/**
 * IP addresses of the example environments. Two addresses from production.ts are hard-coded here rather than imported,
 * because the operator may have edited that file.
 */
const exampleAddresses = new Set([
  ...exampleValues.filter((value) => MACHINE_ADDRESS.test(value)),
  "100.64.0.13",
  "http://100.64.0.11:8500",
]);

/**
 * Returns the values of an environment that are still placeholders. A real IP address can equal an example address by
 * chance. An address therefore counts as a placeholder only if an example domain, key or checksum remains in the same
 * section, in `nodes` or in `lease` (which holds Consul's CA).
 */
export function findPlaceholders(environment: object): PlaceholderValue[] {
  const all = collectStrings(environment);
  const certain = all.filter(
    ({ value }) => EXAMPLE_DOMAIN.test(value) || ZERO_CHECKSUM.test(value) || exampleKeys.has(value),
  );
  const incompleteSections = new Set(certain.map(sectionOf));
  const cluster = incompleteSections.has("nodes") || incompleteSections.has("lease");
  return all.filter(
    (found) =>
      certain.includes(found) ||
      (exampleAddresses.has(found.value) && (cluster || incompleteSections.has(sectionOf(found)))),
  );
}

const sectionOf = ({ path }: PlaceholderValue): string => /^\w+/.exec(path)?.[0] ?? path;

/** Returns every string in a value, with its field path. */
export function collectStrings(value: unknown, path = ""): PlaceholderValue[] {
  if (typeof value === "string") return [{ path, value }];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) =>
    collectStrings(inner, Array.isArray(value) ? `${path}[${key}]` : path ? `${path}.${key}` : key),
  );
}

/** Returns whether any placeholder is in an environment section with addresses to which gvfx commands connect. */
export function hasClusterPlaceholders(values: readonly PlaceholderValue[]): boolean {
  return values.some(({ path }) => CONNECTED_SECTIONS.test(path));
}

/** Returns the IP addresses and example host names in a text, such as a URL. */
export function extractHosts(text: string): string[] {
  return text.split(/[^\w.-]+/).filter((word) => EXAMPLE_DOMAIN.test(word) || MACHINE_ADDRESS.test(word));
}

/**
 * Maps each placeholder host to the first field that contains it. Excludes hosts that also belong to the operator's
 * real cluster.
 */
export function findPlaceholderHosts(environment: object): Map<string, string> {
  const placeholders = findPlaceholders(environment);
  const own = collectStrings(environment)
    .filter(
      ({ path }) => /^(nodes|witness|consul|vault)\b/.test(path) && !placeholders.some((found) => found.path === path),
    )
    .flatMap(({ value }) => extractHosts(value));
  const hosts = placeholders.flatMap(({ path, value }) => extractHosts(value).map((host) => [host, path] as const));
  return new Map(hosts.filter(([host]) => !own.includes(host)).reverse());
}

/**
 * Groups placeholders by environment section. Returns each section's name with a comma-separated list of its fields.
 */
export function groupPlaceholdersBySection(values: readonly PlaceholderValue[]): [part: string, fields: string][] {
  return [...new Set(values.map(sectionOf))].map((part) => [
    part,
    values
      .filter((value) => sectionOf(value) === part)
      .map(({ path }) => path.slice(part.length).replace(/^\./, ""))
      .join(", "),
  ]);
}

/**
 * Returns the environment, unless its cluster settings still contain placeholders.
 * @param file the environment's file, for the error message
 * @throws Error that lists the placeholders to replace
 */
export function requireNoClusterPlaceholders<T extends object>(environment: T, file: string): T {
  const placeholders = findPlaceholders(environment);
  if (!hasClusterPlaceholders(placeholders)) return environment;
  const lines = groupPlaceholdersBySection(placeholders).map(([part, fields]) => `  ${part}: ${fields}`);
  throw new ProblemError(
    "worked-example",
    { file, paths: placeholders.map(({ path }) => path) },
    `${file} still has ${placeholders.length} placeholder values from the example:\n` +
      `${lines.join("\n")}\nNo request was sent, and nothing changed.\n` +
      `Fix: create a file for your machines (gvfx init), or replace these values; npm start lists those that remain`,
  );
}
