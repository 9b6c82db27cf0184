/** Finds what is not filled in yet: values of the worked example (example.ts) that the operator has to replace. */
import { ProblemError } from "../contracts/problem";
import { production, staging } from "./example";

export interface DocumentationValue {
  /** Where it stands, for example `nodes[0].tailnetName`. */
  readonly path: string;
  readonly value: string;
}

/** Names that belong to nobody, by RFC 2606 and by the example's tailnet. */
const NAME = /(^|[^\w-])example(-tailnet)?\.(com|net|org|ts\.net)\b/;
const KEY = /^(ssh|ecdsa)-\S+ |^-----BEGIN /;
const NO_CHECKSUM = /^0{64}$/;
/** Address of a node or server. 100.100.100.100 is every tailnet's own resolver, 127.0.0.1 every machine itself. */
const ADDRESS = /\b(?!(100\.100\.100\.100|127\.0\.0\.1)\b)\d+\.\d+\.\d+\.\d+\b/;
/** Parts whose addresses commands connect to. */
const REACHED = /^(nodes|witness|nomad|consul|vault|images)\b/;

const example = [...strings(production), ...strings(staging)].map(({ value }) => value);
const keys = new Set(example.filter((value) => KEY.test(value)));
/** With those that only production.ts has. It is not imported, since the operator may have edited it. */
const addresses = new Set([
  ...example.filter((value) => ADDRESS.test(value)),
  "100.64.0.13",
  "http://100.64.0.11:8500",
]);

/**
 * Every value of an environment that is still the example's. An operator's own
 * address can equal the example's by chance. So an address counts only while its
 * part, the nodes or Consul's authority hold another value of the example.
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

/** Whether a command would connect to an address of the example. */
export function leadsNowhere(values: readonly DocumentationValue[]): boolean {
  return values.some(({ path }) => REACHED.test(path));
}

/** The IP addresses and the example's host names in a text, such as a URL. */
export function hostsIn(text: string): string[] {
  return text.split(/[^\w.-]+/).filter((word) => NAME.test(word) || ADDRESS.test(word));
}

/** Hosts left from the example, each with the first path that names it. One that the operator's cluster also has is not. */
export function exampleHosts(environment: object): Map<string, string> {
  const left = documentationValues(environment);
  const own = strings(environment)
    .filter(({ path }) => /^(nodes|witness|consul|vault)\b/.test(path) && !left.some((found) => found.path === path))
    .flatMap(({ value }) => hostsIn(value));
  const hosts = left.flatMap(({ path, value }) => hostsIn(value).map((host) => [host, path] as const));
  return new Map(hosts.filter(([host]) => !own.includes(host)).reverse());
}

/** The values by the part of the environment that they are in: `nodes`, and which of it. */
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
 * Returns the environment, if its cluster is filled in.
 * @param file that it is written in
 * @throws Error that lists what is to be filled in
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
