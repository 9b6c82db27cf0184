/**
 * Adds a pair, a secret and a feed to a copy of the sources, using the exact lines that the manual shows.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { ENV_CATALOG } from "../../contracts/env-catalog";
import { ingestedPairs, DEFAULT_CATALOG } from "../../contracts/markets";
import { TRADING_SYMBOLS } from "../../lab/doubles/exchange/market";
import { MARKETS } from "../jobs/support/guide-example";

const CATALOG = "contracts/env-catalog.ts";
const root = resolve(__dirname, "../..");
const copy = mkdtempSync(join(tmpdir(), "gvfx-records-"));

/** Returns the code that CONTRIBUTING shows below a heading. */
function shown(heading: string): string {
  const page = readFileSync(join(root, "CONTRIBUTING.md"), "utf8");
  return /```ts\n([^]*?)```/.exec(page.slice(page.indexOf(`## ${heading}`)))![1];
}

/** Adds lines after the last record of a table. */
function add(file: string, behind: string, lines: string): void {
  const text = readFileSync(join(copy, file), "utf8");
  expect(text.split(behind)).toHaveLength(2);
  writeFileSync(join(copy, file), text.replace(behind, behind + lines));
}

beforeAll(() => {
  const files = execFileSync("git", ["ls-files", "-co", "--exclude-standard"], { cwd: root, encoding: "utf8" })
    .split("\n")
    .filter((file) =>
      /^(constructs|contracts|environments|images|lab|migration|runtime|scripts|stacks|bindings)\/|^[^/]+$/.test(file),
    );
  for (const file of files.filter(Boolean)) {
    try {
      cpSync(join(root, file), join(copy, file));
    } catch (error) {
      // Ignores a file whose deletion is not committed yet.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
  add("contracts/markets.ts", '  ticker: { table: "bingx_tickers", ...CAPTURED },\n', shown("Add a feed"));
  add("lab/environments/lab.ts", '  name: "lab",\n', MARKETS);
  add(
    CATALOG,
    "  // API server\n",
    '  { key: "WEBHOOK_SIGNING_KEY", kind: "string", services: ["api"], secret: true },\n',
  );
  add(
    CATALOG,
    "  // Frontend\n",
    '  { key: "SESSION_KEY", kind: "string", services: ["frontend", "api"], secret: true },\n',
  );
});
afterAll(() => rmSync(copy, { recursive: true, force: true }));

test("a trading pair added as the docs show appears in BINGX_MARKET_DATA_PAIRS, and the lab's fake exchange lists it", () => {
  writeFileSync(
    join(copy, "pairs.ts"),
    `import { marketCatalogToEnvVars } from "./contracts/markets";
    import { lab } from "./lab/environments/lab";
    console.log(marketCatalogToEnvVars(lab.markets).BINGX_MARKET_DATA_PAIRS);`,
  );
  const pairs = execFileSync("node_modules/.bin/tsx", ["pairs.ts"], { cwd: copy, encoding: "utf8" }).trim().split(",");
  const added = pairs.pop();
  expect(pairs).toEqual(ingestedPairs(DEFAULT_CATALOG));
  expect(TRADING_SYMBOLS).toContain(added);
});

test.each([
  ["WEBHOOK_SIGNING_KEY", "app/api", ["gvfx-api"]],
  ["SESSION_KEY", "app/api-frontend", ["gvfx-api", "gvfx-frontend"]],
])(
  "the newly declared secret %s is delivered to the jobs that use it, and only they and the operator may read it",
  (key, path, readers) => {
    execFileSync(process.execPath, ["scripts/synth.cjs"], { cwd: copy, env: { CDKTF_OUTDIR: "out" } });
    const resources = (stack: string, type: string): Record<string, string>[] =>
      Object.values(JSON.parse(readFileSync(join(copy, "out/stacks", stack, "cdk.tf.json"), "utf8")).resource[type]);
    const jobs = resources("app", "nomad_job").filter(({ jobspec }) => jobspec.includes(`${key}={{`));
    expect(jobs.map(({ jobspec }) => JSON.parse(jobspec).ID)).toEqual(readers);
    const policies = resources("foundation", "nomad_acl_policy").filter(({ rules_hcl }) =>
      rules_hcl.includes(`"secrets/${path}"`),
    );
    expect(policies.map(({ name }) => name)).toEqual(["gvfx-operator", ...readers.map((job) => `gvfx-secrets-${job}`)]);
  },
);

test("npm run contracts checks or imports a JSON list of the app's variables, and keeps the comments in env-catalog.ts", () => {
  const catalog = () => readFileSync(join(copy, CATALOG), "utf8");
  const contracts = (records: readonly object[], ...args: string[]) => {
    writeFileSync(join(copy, "app.json"), `\uFEFF${JSON.stringify(records)}\r\n`, "utf16le");
    return spawnSync("npm", ["run", "-s", "contracts", "--", "app.json", ...args], { cwd: copy, encoding: "utf8" });
  };
  const edited = catalog();
  cpSync(join(root, CATALOG), join(copy, CATALOG));
  const original = catalog();
  const extended = [...ENV_CATALOG, { ...ENV_CATALOG[0], key: "IMPORTED" }];
  expect(contracts(extended, "--check")).toMatchObject({ status: 1, stderr: expect.stringContaining("IMPORTED") });
  expect(contracts([{ key: "INCOMPLETE" }]).status).toBe(1);
  expect(catalog()).toBe(original);
  expect(contracts(extended).status).toBe(0);
  expect(contracts(extended, "--check").status).toBe(0);
  expect(contracts(ENV_CATALOG).status).toBe(0);
  expect(catalog()).toBe(original);
  writeFileSync(join(copy, CATALOG), edited);
});

test("a market data feed added as CONTRIBUTING.md shows causes type errors only in lab/doubles/backend/feeds.ts", () => {
  const compiler = resolve(dirname(require.resolve("typescript/package.json")), "bin", "tsc");
  const { stdout } = spawnSync(process.execPath, [compiler, "--noEmit", "-p", "lab/doubles"], {
    cwd: copy,
    encoding: "utf8",
  });
  const named = stdout.split("\n").flatMap((line) => /^(\S+)\(\d+,\d+\): error/.exec(line)?.[1] ?? []);
  expect([...new Set(named)]).toEqual(["lab/doubles/backend/feeds.ts"]);
});
