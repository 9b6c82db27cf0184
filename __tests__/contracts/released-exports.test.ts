/** The functions, classes and constants that releases 10bdb83 and 6530c7e exported are there. */
import { createRequire } from "node:module";
import released from "./released-exports.json";

const load = createRequire(__filename);

test.each(Object.entries(released))("%s", (file, names) => {
  const exported = load(`../../${file}.ts`) as Record<string, unknown>;
  expect(names.filter((name) => exported[name] === undefined)).toEqual([]);
});
