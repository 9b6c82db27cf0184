/** Tests that every command and option in the help of release 1.3.0 still exists. */
import type { Command } from "commander";
import { createProgram } from "../../scripts/registry";
import released from "./released.json";

const offered = new Map<string, readonly string[]>();
const walk = (command: Command, path: string): void => {
  const given = command.registeredArguments.map(
    (argument) => `${argument.name()}${argument.required ? "" : "?"}${argument.variadic ? "..." : ""}`,
  );
  offered.set(path, [...given, ...command.options.map(({ flags }) => flags)]);
  for (const sub of command.commands) walk(sub, `${path} ${sub.name()}`.trim());
};
walk(
  createProgram(() => {
    throw new Error("no command needs an environment before it runs");
  }),
  "",
);

/** The name of an option's value is help text; whether it takes one is the interface. */
const withoutPlaceholder = (flags: string): string => flags.replace(/<[\w|]+>/, "<>");

test.each(Object.entries(released))(
  "gvfx %s still accepts every argument and option that it had in 1.3.0",
  (path, before) => {
    // An argument that has become optional is still accepted.
    const accepted = offered.get(path)?.flatMap((name) => [name, name.replace("?", "")]);
    expect(accepted?.map(withoutPlaceholder)).toEqual(expect.arrayContaining(before.map(withoutPlaceholder)));
  },
);
