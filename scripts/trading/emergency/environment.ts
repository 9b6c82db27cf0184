/** Validates an environment for the trading commands, which a mistake in an unrelated section must not stop. */
import { EnvironmentError, parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { writeStderr } from "../../command/output";

/** Sections that have defaults, and that hold no address or credential of the halt's layers. */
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

/** @throws EnvironmentError unless every error is in a section that trading does not use */
export function parseForTrading(label: string, file: unknown): Environment {
  try {
    return parseEnvironment(label, file);
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    const paths = error.findings.map(({ path }) => path);
    const invalid: string[] = UNUSED_SECTIONS.filter((section) => paths.some((path) => path.split(".")[0] === section));
    if (invalid.length === 0) throw error;
    // `tuning` may set what `app` declares.
    if (invalid.includes("app")) invalid.push("tuning");
    const env = parseEnvironment(
      label,
      Object.fromEntries(Object.entries(file as object).filter(([section]) => !invalid.includes(section))),
    );
    writeStderr(
      `Warning: environment "${env.name}" has errors in ${paths.join(", ")}, which this command does not use.`,
    );
    return env;
  }
}
