/** Reads sections, steps and commands from the manual's pages. */
import { readFileSync } from "node:fs";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";

export const GVFX = "npm run gvfx --";
const COMMAND =
  /`((?:npm|eval|nomad|consul|vault|terraform|systemctl|journalctl|printf|touch|NOMAD_TOKEN=\S+) [^`]+)`/g;

/** Returns a section without its subsections, with the environment's name and output folder in place of production's. */
export function readSection(env: Environment, file: string, title: string): string {
  const found = readFileSync(file, "utf8")
    .split(/^#+ /m)
    .find((text) => text.split(/\r?\n/)[0] === title);
  if (!found) throw new Error(`${file} has no section "${title}"`);
  return found
    .replaceAll("--confirm production", `--confirm ${env.name}`)
    .replaceAll(`${outputFolder("production")}/`, `${outputFolder(env.name)}/`);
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
 * Names the items that contain the given keywords; of a generated step, the title is searched.
 * @throws Error unless each keyword is in exactly one item, and the keywords are in the items' order
 */
export function pick<Item extends string | { readonly title: string }, Name extends string>(
  items: readonly Item[] = [],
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
