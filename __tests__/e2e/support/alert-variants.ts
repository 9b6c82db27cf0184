/** The alerts test's rewrites of the metrics job, the guardian job and its policy. `npm test` checks them. */
import { alertRules } from "../../../constructs/metrics/rules";
import { kvPaths } from "../../../contracts/kv";
import type { Environment } from "../../../environments/schema";

/** For each alert, the threshold in its expression, and one that a healthy lab exceeds. */
const THRESHOLDS: Readonly<Record<string, readonly [RegExp, string]>> = {
  DiskFull: [/ > \d+$/g, " > 0"],
  ConnectionsUsedUp: [/ > \d+$/g, " > 0"],
  FeedsSilent: [/\} > \d+/g, "} > 0"],
  CertificateEnds: [/ < \d+$/g, "$&000"],
};

function rewrite(text: string, from: string | RegExp, to: string): string {
  const rewritten = text.replaceAll(from, to);
  if (rewritten === text) throw new Error(`nothing matches ${from}`);
  return rewritten;
}

/** Returns a string as it appears in a JSON file that is embedded in a job's JSON. */
const escapeTwice = (text: string): string => JSON.stringify(JSON.stringify(text).slice(1, -1)).slice(1, -1);

/** Shortens Prometheus' waits, and moves four thresholds. @param job the JSON of the metrics job */
export function loosenRules(env: Environment, job: string): string {
  return Object.entries(THRESHOLDS).reduce(
    (text, [name, [from, to]]) => {
      const { expr } = alertRules(env).find(({ alert }) => alert === name)!;
      return rewrite(text, escapeTwice(expr), escapeTwice(rewrite(expr, from, to)));
    },
    rewrite(job, /(\\"for\\": \\")\w+/g, "$11s"),
  );
}

/** Shortens the guardian's waits for Prometheus' rules alike. @param job the JSON of the guardian job */
export function shortenResolution(job: string): string {
  return rewrite(job, /(\\"resolveAfterMs\\": ?)900000/g, "$11000");
}

/** Lets the guardian write the traffic and worker switches. @param rules the text of its Consul policy */
export function grantSwitches(env: Environment, rules: string): string {
  const { traffic, workerOwner } = kvPaths(env.nomad.namespace);
  return rewrite(rules, new RegExp(`("(?:${traffic}|${workerOwner})"[^"]*)"read"`, "g"), '$1"write"');
}
