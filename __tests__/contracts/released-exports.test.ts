/** Tests that the functions, classes and constants exported by releases 10bdb83, 6530c7e and 4f862bd still exist. */
import { createRequire } from "node:module";
import released from "./released-exports.json";

const load = createRequire(__filename);

test.each(Object.entries(released))("%s", (file, names) => {
  const exported = load(`../../${file}.ts`) as Record<string, unknown>;
  expect(names.filter((name) => exported[name] === undefined)).toEqual([]);
});
