// @ts-check
/** Parses `gvfx trading halt` and `status` in plain JavaScript, so they work if the TypeScript does not compile. */
import { recoverFlagsConsumedByNpm } from "../../command/npm-flags.mjs";

/** @typedef {{ readonly args: readonly string[], readonly refusal?: string }} EmergencyCommand */

/**
 * Parses the arguments of `trading halt` or `trading status`; undefined for any other command. For a halt, all words
 * that are not options form the halt's reason.
 * @param {readonly string[]} args
 * @param {NodeJS.ProcessEnv} variables
 * @returns {EmergencyCommand | undefined}
 */
export function parseEmergencyCommand(args, variables) {
  const [group] = args;
  if (group !== "trading") return undefined;
  const typed = recoverFlagsConsumedByNpm("gvfx", args, ["--reason", "--json", "--env"], variables);
  const name = (typed ?? args)[1]?.startsWith("--reason") && args.includes("halt") ? "halt" : args[1];
  if (!["halt", "status"].includes(name)) return undefined;
  if (name === "status") return !typed && args.slice(2).every((word) => word === "--json") ? { args } : undefined;
  const words = [...(typed ?? args)];
  for (const word of [group, name]) words.splice(words.indexOf(word), 1);
  if (/^(-h|--help)$/.test(words.join(" "))) return undefined;

  /** @type {string[][]} */
  const [reason, options] = [[], []];
  for (const [index, word] of words.entries()) {
    const previous = words[index - 1];
    if (/^(--env(ironment)?(=\S*)?|GVFX_ENV=\S+)$/.test(word) && previous !== "--reason")
      return {
        args,
        refusal: `TRADING WAS NOT HALTED: the argument "${word}" cannot select an environment, so the wrong one might be halted.\nFix: begin the command line with GVFX_ENV=NAME`,
      };
    if (word === "--json" || word.startsWith("--wait=")) options.push(word);
    else if (previous === "--wait" && !word.startsWith("-")) options.push(`--wait=${word}`);
    else if (!["--", "--reason", "--wait"].includes(word)) reason.push(word.replace(/^--reason=/, ""));
  }
  return { args: [group, name, `--reason=${reason.join(" ")}`, ...options] };
}
