/** The environment file that the environments guide shows is complete and valid. */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { runEnvironmentSource } from "../../../environments/from-file";
import { parseEnvironment } from "../../../environments/parse";
import { listUndecidedSafeguards } from "../../../environments/safeguards";

test("the guide's first TypeScript block is an environment file that leaves no safeguard undecided", () => {
  const [, source] = /```ts\r?\n([^]*?)```/.exec(readFileSync("docs/guides/environments.md", "utf8"))!;
  const environment = parseEnvironment("production", runEnvironmentSource(resolve("gvfx.production.ts"), source));
  expect(environment.nodes).toHaveLength(2);
  expect(listUndecidedSafeguards(environment)).toEqual([]);
});
