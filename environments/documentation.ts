/** Finds placeholders: values from the example environment (example.ts) that the operator has not replaced yet. */
import { ProblemError } from "../contracts/problem";
import { production, staging } from "./example";

export interface DocumentationValue {
  /** Path of the field, for example `nodes[0].tailnetName`. */
  readonly path: string;
  readonly value: string;
}

/** Matches the example domains that RFC 2606 reserves, and the example's tailnet. */
const NAME = /(^|[^\w-])example(-tailnet)?\.(com|net|org|ts\.net)\b/;
const KEY = /^(ssh|ecdsa)-\S+ |^-----BEGIN /;
const NO_CHECKSUM = /^0{64}$/;
/**
 * Matches the IPv4 address of a node or server. Excludes the tailnet resolver 100.100.100.100 and 127.0.0.1, which are
 * valid everywhere.
 */
const ADDRESS = /\b(?!(100\.100\.100\.100|127\.0\.0\.1)\b)\d+\.\d+\.\d+\.\d+\b/;
/** Matches the environment sections whose addresses commands connect to. */
const REACHED = /^(nodes|witness|nomad|consul|vault|images)\b/;

const example = [...strings(production), ...strings(staging)].map(({ value }) => value);
const keys = new Set(example.filter((value) => KEY.test(value)));
/**
 * Placeholder addresses, including the two that occur only in production.ts. That file is not imported, because the
 * operator may have edited it.
 */
const addresses = new Set([
  ...example.filter((value) => ADDRESS.test(value)),
  "100.64.0.13",
  "http://100.64.0.11:8500",
]);

/**
 * Returns the values of an environment that are still placeholders. A real address can equal an example address by
 * chance, so an address counts only if its own section, `nodes` or `lease` (Consul's CA) contains another placeholder.
 */
export function documentationValues(environment: object): DocumentationValue[] {
  const all = strings(environment);
  const certain = all.filter(({ value }) => NAME.test(value) || NO_CHECKSUM.test(value) || keys.has(value));
  const open = new Set(certain.map(partOf));
  const cluster = open.has("nodes") || open.has("lease");
  return all.filter(
    (found) => certain.includes(found) || (addresses.has(found.value) && (cluster || open.has(partOf(found)))),
  );
}

const partOf = ({ path }: DocumentationValue): string => /^\w+/.exec(path)?.[0] ?? path;

function strings(value: unknown, path = ""): DocumentationValue[] {
  if (typeof value === "string") return [{ path, value }];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) =>
    strings(inner, Array.isArray(value) ? `${path}[${key}]` : path ? `${path}.${key}` : key),
  );
}

/** Returns whether any placeholder is in a section whose addresses commands connect to. */
export function leadsNowhere(values: readonly DocumentationValue[]): boolean {
  return values.some(({ path }) => REACHED.test(path));
}

/** Returns the IP addresses and example host names in a text, such as a URL. */
export function hostsIn(text: string): string[] {
  return text.split(/[^\w.-]+/).filter((word) => NAME.test(word) || ADDRESS.test(word));
}

/**
 * Maps each placeholder host to the first field that contains it. Excludes hosts that also belong to the operator's
 * real cluster.
 */
export function exampleHosts(environment: object): Map<string, string> {
  const left = documentationValues(environment);
  const own = strings(environment)
    .filter(({ path }) => /^(nodes|witness|consul|vault)\b/.test(path) && !left.some((found) => found.path === path))
    .flatMap(({ value }) => hostsIn(value));
  const hosts = left.flatMap(({ path, value }) => hostsIn(value).map((host) => [host, path] as const));
  return new Map(hosts.filter(([host]) => !own.includes(host)).reverse());
}

/**
 * Groups placeholders by environment section. Returns each section's name with a comma-separated list of its fields.
 */
export function byPart(values: readonly DocumentationValue[]): [part: string, fields: string][] {
  return [...new Set(values.map(partOf))].map((part) => [
    part,
    values
      .filter((value) => partOf(value) === part)
      .map(({ path }) => path.slice(part.length).replace(/^\./, ""))
      .join(", "),
  ]);
}

/**
 * Returns the environment, unless its cluster settings still contain placeholders.
 * @param file the environment's file, for the error message
 * @throws Error that lists the placeholders to replace
 */
export function filledIn<T extends object>(environment: T, file: string): T {
  const left = documentationValues(environment);
  if (!leadsNowhere(left)) return environment;
  const lines = byPart(left).map(([part, fields]) => `  ${part}: ${fields}`);
  throw new ProblemError(
    "worked-example",
    { file, paths: left.map(({ path }) => path) },
    `${file} still has ${left.length} placeholder values from the example:\n` +
      `${lines.join("\n")}\nNo request was sent, and nothing changed.\n` +
      `Fix: create a file for your machines (gvfx init), or replace these values; npm start lists those that remain`,
  );
}
