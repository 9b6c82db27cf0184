/** Validates an environment file leniently, so that an error in an unrelated section cannot block a trading halt. */
import { listKeyHolders, type SectionsWithSecrets } from "../../../contracts/key-holders";
import { describeKeyHolders } from "../../../contracts/trading";
import { EnvironmentError, parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { writeStderr } from "../../command/output";

/** Sections that refer to the jobs and secrets of other sections, and so are ignored along with any of them. */
const DEPENDENT_SECTIONS: readonly string[] = ["services", "patches", "waivers"];

/** Environment sections that have defaults, and hold no address or credential of the gateways or the kill switch. */
const UNUSED_SECTIONS: readonly (keyof Environment)[] = [
  "app",
  "binance",
  "coverage",
  "cutover",
  "egress",
  "gateway",
  "lease",
  "marketDataCorrections",
  "marketDataRepair",
  "marketDataRetention",
  "markets",
  "metrics",
  "positions",
  "replicas",
  "resources",
  "rlServiceNode",
  "rollout",
  "tuning",
];

/**
 * Parses an environment, ignoring invalid sections that the trading commands do not use.
 * @throws EnvironmentError if any other section is invalid
 */
export function parseEnvironmentForTradingCommands(label: string, file: unknown): Environment {
  try {
    return parseEnvironment(label, file);
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    const paths = error.findings.map(({ path }) => path);
    const invalid: string[] = [...UNUSED_SECTIONS, ...DEPENDENT_SECTIONS].filter((section) =>
      paths.some((path) => path.split(/[.[]/)[0] === section),
    );
    if (invalid.length === 0) throw error;
    // If the `app` section is ignored as invalid, ignore `tuning` too: it may set variables that `app` declares.
    if (invalid.includes("app")) invalid.push("tuning");
    invalid.push(...DEPENDENT_SECTIONS);
    const env = parseEnvironment(
      label,
      Object.fromEntries(Object.entries(file as object).filter(([section]) => !invalid.includes(section))),
    );
    writeStderr(
      `Warning: environment "${env.name}" has errors in ${paths.join(", ")}, which this command does not use.`,
    );
    const named = listKeyHolders(env);
    const ignored = listKeyHolders(file as SectionsWithSecrets).filter((job) => !named.includes(job));
    for (const warning of describeKeyHolders(ignored)) writeStderr(`Warning: ${warning}`);
    return env;
  }
}
