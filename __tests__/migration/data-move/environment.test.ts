/** Tests the validation of an environment's data move settings, with each error planted. */
import { accessGrants } from "../../../constructs/tailnet/access-grants";
import { tailnetTags } from "../../../constructs/tailnet/tags";
import { EnvironmentError, parseEnvironment } from "../../../environments/parse";
import { lab } from "../../../lab/environments/lab";
import { production } from "../../../environments/example";
import type { EnvironmentInput } from "../../../environments/schema";
import { buildDataMoveSettings } from "../../../migration/data-move/settings";
import { edited } from "../../environments/support/edit";

function findings(edits: Readonly<Record<string, unknown>>, input: EnvironmentInput = production): string[] {
  try {
    parseEnvironment("planted", edited(input, edits));
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings.map(({ path }) => path);
  }
}

/** Planted errors, each with the field at which it must be reported. */
const PLANTED: readonly (readonly [string, Record<string, unknown>, string])[] = [
  ["a branch in place of a commit", { "dataMove.app.revision": "main" }, "dataMove.app.revision"],
  [
    "stand-ins for production's functions",
    { "dataMove.app": { from: "folder", folder: "lab/convex-app" } },
    "dataMove.app.from",
  ],
  ["an env file outside of the checkout", { "dataMove.envFiles": ["../.env"] }, "dataMove.envFiles[0]"],
  ["an env file of the whole machine", { "dataMove.envFiles": ["/etc/environment"] }, "dataMove.envFiles[0]"],
  ["no env file", { "dataMove.envFiles": [] }, "dataMove.envFiles"],
  ["a grace that kills a worker below its lease", { "dataMove.stopGrace": "25s" }, "dataMove.stopGrace"],
  ["a table of no Convex", { "dataMove.criticalTables": ["_storage"] }, "dataMove.criticalTables[0]"],
];

test.each(PLANTED)("validation reports the field at fault for %s", (_, edits, path) => {
  expect(findings(edits)).toEqual([path]);
});

test("the production and lab configurations pass validation, and so does production without dataMove.timescale", () =>
  expect([findings({}), findings({}, lab), findings({ "dataMove.timescale": undefined })]).toEqual([[], [], []]));

test("the tailnet policy lets the legacy host reach the platform's Postgres only if dataMove.timescale is set", () => {
  const toPostgres = (edits: Readonly<Record<string, unknown>>): boolean => {
    const environment = parseEnvironment("test", edited(production, edits)) as Parameters<typeof accessGrants>[0];
    return JSON.stringify(
      accessGrants(environment, tailnetTags(environment)).filter(({ src }) => JSON.stringify(src).includes("legacy")),
    ).includes("5432");
  };
  expect([toPostgres({}), toPostgres({ "dataMove.timescale": undefined })]).toEqual([true, false]);
});

test("the data move commands suggested to the operator start with GVFX_ENV in the lab, but not in production", () => {
  expect(buildDataMoveSettings(parseEnvironment("lab", lab)).commands).toMatchObject({
    move: "GVFX_ENV=lab npm run gvfx -- data move",
    undo: "GVFX_ENV=lab npm run gvfx -- data move undo",
  });
  expect(buildDataMoveSettings(parseEnvironment("production", production))).toMatchObject({
    apiStartsAlone: false,
    hostAddress: "100.64.0.31",
    commands: { resume: "npm run gvfx -- data move --resume" },
  });
});
