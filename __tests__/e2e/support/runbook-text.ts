/** Reads sections, steps and commands from the manual's pages. */
import { readFileSync } from "node:fs";
import { outputFolder } from "../../../environments/output";
import { getBackupNode, type Environment } from "../../../environments/schema";

export const GVFX = "npm run gvfx --";
const COMMAND =
  /`((?:npm|eval|nomad|consul|vault|terraform|systemctl|journalctl|printf|touch|NOMAD_TOKEN=\S+) [^`]+)`/g;

/** A step that has its own heading, such as `### 1. Find the lost node`. */
export interface RunbookStep {
  readonly title: string;
  /** The numbered instructions before the check. */
  readonly actions: readonly string[];
  readonly checkCommands: readonly string[];
  /** The instructions for a failed check. */
  readonly otherwise: readonly string[];
}

/** Splits a page at its headings, with the values that an operator would take from the environment file. */
function readSections(env: Environment, file: string): string[] {
  return readFileSync(file, "utf8")
    .replaceAll("--confirm production", `--confirm ${env.name}`)
    .replaceAll(`${outputFolder("production")}/`, `${outputFolder(env.name)}/`)
    .replaceAll("NOMAD_DIR", env.nomad.dataDir)
    .replaceAll("VOLUMES_ROOT", getBackupNode(env).volumesRoot)
    .replaceAll("VAULT_URL", env.vault?.operatorAddress ?? "VAULT_URL")
    .split(/^#+ /m);
}

/** Returns a section without its subsections. */
export function readSection(env: Environment, file: string, title: string): string {
  const found = readSections(env, file).find((text) => text.split(/\r?\n/)[0] === title);
  if (!found) throw new Error(`${file} has no section "${title}"`);
  return found;
}

/** Joins each list item into one line, in which the commands of its indented shell blocks are quoted inline. */
export const flattenListItems = (text: string): string =>
  text
    .replace(/\n\n +```(\w+)\n([^]*?)\n +```/g, (_, language: string, block: string) =>
      language === "sh" ? block.replace(/\n? *(.+)/g, " `$1`") : "",
    )
    .replace(/\n\n +/g, " ");

/** Returns the steps of a page whose headings are numbered. */
export function readSteps(env: Environment, file: string): RunbookStep[] {
  return readSections(env, file)
    .filter((section) => /^\d+\. /.test(section))
    .map((section) => {
      const [heading, title] = /^\d+\. (.*)/.exec(section)!;
      const [body, fixes = ""] = flattenListItems(section.slice(heading.length)).split(/^Otherwise:/m);
      const otherwise = fixes.startsWith(" ") ? [fixes.trim().split("\n")[0]] : stepsIn(fixes);
      return { title, actions: stepsIn(body), checkCommands: blockCommandsIn(body), otherwise };
    });
}

/** Returns the commands that a text quotes inline. */
export const commandsIn = (text: string): string[] => [...text.matchAll(COMMAND)].map(([, command]) => command);

export const codeBlocksIn = (text: string, language = "sh"): string[] =>
  [...text.matchAll(/```(\w+)\n([^]*?)```/g)].flatMap(([, name, block]) => (name === language ? block : []));

/** Returns the lines of a text's shell blocks. */
export const blockCommandsIn = (text: string): string[] => codeBlocksIn(text).join("").split("\n").filter(Boolean);

/** Returns the items of a section's numbered list. */
export const stepsIn = (section: string): string[] => section.match(/^\d+\. .*/gm) ?? [];

/**
 * Names the items that contain the given keywords; of a step with a heading, the title is searched.
 * @throws Error unless each keyword is in exactly one item, and the keywords are in the items' order
 */
export function pick<Item extends string | { readonly title: string }, Name extends string>(
  items: readonly Item[],
  keywords: Readonly<Record<Name, string>>,
): Record<Name, Item> {
  let previous = -1;
  const picked = Object.entries<string>(keywords).map(([name, keyword]) => {
    const found = items.filter((item) => (typeof item === "string" ? item : item.title).includes(keyword));
    if (found.length !== 1) throw new Error(`${found.length} items contain "${keyword}": ${JSON.stringify(items)}`);
    if (items.indexOf(found[0]) <= previous) throw new Error(`the item with "${keyword}" has moved before another`);
    previous = items.indexOf(found[0]);
    return [name, found[0]];
  });
  return Object.fromEntries(picked);
}
