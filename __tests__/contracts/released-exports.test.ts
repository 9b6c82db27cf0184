/** Every function, class and constant that a release exported still exists. record-exports.mjs adds a release. */
import { createRequire } from "node:module";
import released from "./released-exports.json";

const load = createRequire(__filename);

test.each(Object.entries(released))("%s still has every released export", (file, names) => {
  const exported = load(`../../${file}.ts`) as Record<string, unknown>;
  expect(names.filter((name) => exported[name] === undefined)).toEqual([]);
});
