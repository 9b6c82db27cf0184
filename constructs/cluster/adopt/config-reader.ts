/**
 * Shell functions that list and rewrite the settings in a Nomad agent's HCL or JSON configuration file. They use awk,
 * the only suitable tool on the nodes.
 */
import { loadShellScript } from "../../shell-script";

/** A rule that replaces the value of each Nomad setting whose `path=value` matches. */
export interface ConfigRewriteRule {
  /** Pattern for `path=value`. It must contain no spaces, and be valid in both JavaScript and awk. */
  readonly match: RegExp;
  /** Replacement value, valid in both HCL and JSON, or "remove" to delete the setting with its key. */
  readonly value: "false" | "true" | "0" | "1" | '""' | "[]" | "remove";
}

/** Formats rewrite rules as the quoted RULES argument of the shell function `rewrite_config`. */
export function formatRewrites(rules: readonly ConfigRewriteRule[]): string {
  return `'${rules.map(({ match, value }) => `${match.source} ${value}`).join("\n")}'`;
}

/**
 * Defines two shell functions. `list_config FILE` prints a "PATH<tab>VALUE" line for each Nomad setting. Paths are in
 * lower case, because Nomad ignores the case of keys, and a list is printed as `[a,b]`. `rewrite_config FILE RULES`
 * prints the file with values replaced.
 */
export const CONFIG_READER_FUNCTIONS = loadShellScript("constructs/cluster/adopt/config-reader.sh");
