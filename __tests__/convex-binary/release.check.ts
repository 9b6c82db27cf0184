/**
 * `gvfx release` and `release roll-back`, with the app's functions on the real backend. Nomad, Consul, the images and
 * the watch are a double. The commits are made in a copy of the functions.
 */
import { cpSync, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { APP_TABLES } from "../../lab/dataset/app-tables";
import { AppSourceCodeReader } from "../../scripts/release/app-source";
import { createReleaseCommand } from "../../scripts/release/command";
import { createConvexFunctionOperations } from "../../scripts/release/functions";
import { createGitRunner, CONVEX_CONFIG_AND_PACKAGE_PATHS } from "../../scripts/systems/app/repository";
import type { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { createConvexQueryClient } from "../../scripts/systems/convex/queries";
import { parsed } from "../command/support/parsed";
import { check, log, step } from "../e2e/support/sequence";
import { environment } from "../jobs/support/example-environment";
import { AppRepository, GIT_VARIABLES } from "../release/support/app-repository";
import { imagesOf, PlatformDouble } from "../release/support/platform-double";
import { createClients } from "./support/backend";
import { APP } from "./support/inputs";
import { importDataset } from "./support/market-data";
import { PlatformBackend } from "./support/platform-backend";

const ROWS = 200_000;
const CANDLE_INDEX = '.index("by_pair_interval_open_time"';
const addIndex = (definition: string) => [CANDLE_INDEX, `.index(${definition})${CANDLE_INDEX}`] as const;
const VALIDATE = ["schemaValidation: false", "schemaValidation: true"] as const;

const convex = new PlatformBackend();
const app = new AppRepository();
let instance: ConvexTransferClient;
let platform: PlatformDouble;
let first: string;

beforeAll(() => convex.start());
afterAll(async () => {
  await convex.close();
  rmSync(app.folder, { recursive: true });
});

/** Commits the app's schema with these edits, and functions that show which commit and indexes are deployed. */
function commit(subject: string, ...edits: (readonly [string, string])[]): string {
  let schema = readFileSync(join(APP, "convex/schema.ts"), "utf8");
  for (const [text, replacement] of edits) {
    expect(schema).toContain(text);
    schema = schema.replace(text, replacement);
  }
  const probe = `import { queryGeneric } from "convex/server";
    export const subject = queryGeneric(() => "${subject}");
    export const first = queryGeneric(({ db }, { index }) => db.query("bingx_candles").withIndex(index).first());`;
  return app.commit(subject, { "convex/schema.ts": schema, "convex/probe.ts": probe });
}

/** @param interruptAt a line of the Convex CLI at which the operator presses Ctrl-C */
async function gvfx(argument: string, interruptAt?: RegExp) {
  let output = "";
  const write = (text: string) => {
    log(text);
    output += `${text}\n`;
    if (interruptAt?.test(text)) process.emit("SIGINT", "SIGINT");
  };
  const git = createGitRunner(GIT_VARIABLES, undefined);
  const source = new AppSourceCodeReader({
    checkout: app.folder,
    store: join(convex.folder, "releases"),
    dataMoveFolder: undefined,
    git,
  });
  const command = createReleaseCommand(() => environment, {
    variables: GIT_VARIABLES,
    write,
    logError: write,
    createOperations(context) {
      const real = createConvexFunctionOperations(instance.access, source, context);
      // The step reporter shows only some of the Convex CLI's lines, depending on time.
      return {
        ...platform.operations(),
        ...real,
        deployFunctions: (functions) => real.deployFunctions(functions, write),
      };
    },
  });
  await parsed(command, [argument, "--source", app.folder, "--yes"], write);
  const status = process.exitCode ?? 0;
  process.exitCode = undefined;
  return { status, output: output.replace(/\s+/g, " ") };
}

const readByIndex = (index: string) => instance.call("query", "probe:first", { index });

async function expectServing(subject: string, id: string) {
  expect(await instance.call("query", "probe:subject", {})).toBe(subject);
  expect([platform.jobs.backend.digest, platform.state().history.pending]).toEqual([
    imagesOf(id).backend.digest,
    undefined,
  ]);
  expect(await instance.count("bingx_candles")).toBe(ROWS);
  expect(await readByIndex("by_pair_interval_open_time")).toHaveProperty("pair");
}

step("the app's functions are deployed beside 200,000 candles, as after the data move", 20, async () => {
  for (const path of ["convex", ...CONVEX_CONFIG_AND_PACKAGE_PATHS].filter((it) => existsSync(join(APP, it))))
    cpSync(join(APP, path), join(app.folder, path), { recursive: true });
  platform = new PlatformDouble(commit("moved"));
  const clients = createClients(convex.access("nomad"));
  instance = clients.instance;
  await clients.cli.deploy(app.folder);
  await importDataset(instance, convex.folder, {
    tables: [{ ...APP_TABLES[0], minDocuments: ROWS }],
    bytes: 1,
    fileShare: 0,
  });
  expect(await instance.count("bingx_candles")).toBe(ROWS);
});

step("a release deploys its functions without a warning, and its smoke query works", 5, async () => {
  expect(await gvfx((first = commit("first")))).toEqual({ status: 0, output: expect.not.stringContaining("Warning") });
  await expectServing("first", first);
  const query = { table: "agent_configurations", filters: [], limit: 1 };
  expect(await createConvexQueryClient(convex.address).query("data:query", query)).toMatchObject({ data: [] });
});

step("a release warns about a new index, and waits until it is built", 15, async () => {
  const indexed = commit("indexed", addIndex('"by_volume", ["volume"]'));
  const { status, output } = await gvfx(indexed);
  expect(status).toBe(0);
  expect(output).toMatch(/builds the index bingx_candles.by_volume \(200,000 documents\).*Backfilling index/);
  expect(await readByIndex("by_volume")).toHaveProperty("volume");
  await expectServing("indexed", indexed);
});

step("its rollback restores the functions, and deletes the index", 5, async () => {
  expect(await gvfx("roll-back")).toEqual({
    status: 0,
    output: expect.stringContaining("deletes the index bingx_candles.by_volume"),
  });
  await expect(readByIndex("by_volume")).rejects.toThrow(/not found/);
  await expectServing("first", first);
});

check("an invalid schema is refused before anything is built", 5, async () => {
  const { builds } = platform;
  const invalid = commit("invalid", addIndex('"twin", ["pair", "interval", "open_time"]'));
  expect(await gvfx(invalid)).toEqual({
    status: 2,
    output: expect.stringMatching(/have the same fields.*Nothing was changed/),
  });
  expect(platform.builds).toBe(builds);
  await expectServing("first", first);
});

check("a schema that the documents do not match is reverted, and the history names the table", 10, async () => {
  const strict = commit("strict", VALIDATE, ["open: v.number(),", "open: v.number(), venue: v.string(),"]);
  expect((await gvfx(strict)).status).toBe(1);
  expect(platform.state().history.releases.at(-1).failure).toMatch(
    /"bingx_candles" does not match the schema.*`venue`/,
  );
  expect(platform.changes.join()).not.toContain(strict);
  await expectServing("first", first);
});

check("a release that is interrupted while its index is built can be rolled back", 10, async () => {
  expect((await gvfx(commit("interrupted", addIndex('"by_low", ["low"]')), /Backfilling index/)).status).toBe(130);
  expect((await gvfx("roll-back")).status).toBe(0);
  await expect(readByIndex("by_low")).rejects.toThrow(/not found/);
  await expectServing("first", first);
});
