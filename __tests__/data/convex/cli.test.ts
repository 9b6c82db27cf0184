import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createConvexCli } from "../../../scripts/systems/convex/cli";
import type { ConvexAdminAccess } from "../../../scripts/systems/convex/access";

const KEY = "legacy|01secretkey";
const access: ConvexAdminAccess = {
  side: "legacy",
  address: "http://127.0.0.1:1",
  adminKey: async () => KEY,
  instanceName: async () => "legacy",
};

/** A double of the Convex CLI that records how it was called and follows the test's script. */
const PROGRAM =
  `
const { readFileSync, writeFileSync, readdirSync, lstatSync } = require("node:fs");
const { join } = require("node:path");
const folder = process.cwd();
const stdin = readFileSync(0, "utf8");
const list = (at) => readdirSync(at, { withFileTypes: true }).flatMap((e) => (e.isDirectory() ? list(join(at, e.name)) : [join(at, e.name).slice(folder.length + 1)])).sort();
writeFileSync(join(__dirname, "..", "call.json"), JSON.stringify({ args: process.argv.slice(2), env: process.env, ` +
  `stdin, manifest: JSON.parse(readFileSync(join(folder, "package.json"))), files: list(folder) }));
eval(readFileSync(join(__dirname, "..", "script.js"), "utf8"));
`;

let folder: string;
let lines: string[];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-cli-"));
  mkdirSync(join(folder, "convex", "bin"), { recursive: true });
  writeFileSync(join(folder, "convex", "package.json"), JSON.stringify({ name: "convex", version: "1.48.0" }));
  writeFileSync(join(folder, "convex", "bin", "main.js"), PROGRAM);
  lines = [];
});
afterEach(() => rmSync(folder, { recursive: true }));

const VARIABLES = {
  PATH: process.env.PATH,
  CONVEX_DEPLOYMENT: "dev:happy-otter",
  CONSUL_HTTP_TOKEN: "consul",
  LEGACY_CONVEX_ADMIN_KEY: KEY,
  CLAUDECODE: "1",
};
const cli = (script: string, signal?: AbortSignal) => {
  writeFileSync(join(folder, "convex", "script.js"), script);
  return createConvexCli(access, {
    variables: VARIABLES,
    signal,
    onLine: (line) => lines.push(line),
    packageFolder: join(folder, "convex"),
  });
};
const call = () =>
  JSON.parse(readFileSync(join(folder, "convex", "call.json"), "utf8")) as {
    args: string[];
    env: Record<string, string>;
    stdin: string;
    manifest: { dependencies: object };
    files: string[];
  };
const leftovers = () => readdirSync(tmpdir()).filter((name) => name.startsWith("gvfx-convex-"));

test("the Convex CLI gets the admin key only in its environment, and not the operator's deployment, credentials or folder", async () => {
  const before = leftovers();
  await cli("writeFileSync(process.argv[process.argv.indexOf('--path') + 1], 'zip', { mode: 0o644 })").exportSnapshot(
    join(folder, "out.zip"),
    { includeFiles: true },
  );
  const { args, env, manifest } = call();
  expect(args).toEqual(["export", "--path", join(folder, "out.zip"), "--include-file-storage"]);
  expect(
    Object.keys(env)
      .filter((name) => !["PATH", "TMPDIR", "LANG", "LC_ALL"].includes(name) && !/PROXY|^NODE_EXTRA|^__CF/i.test(name))
      .sort(),
  ).toEqual(["CI", "CONVEX_SELF_HOSTED_ADMIN_KEY", "CONVEX_SELF_HOSTED_URL", "HOME", "NO_COLOR"]);
  expect(env).toMatchObject({
    CI: "1",
    CONVEX_SELF_HOSTED_URL: "http://127.0.0.1:1",
    CONVEX_SELF_HOSTED_ADMIN_KEY: KEY,
  });
  expect(args.join(" ")).not.toContain("secretkey");
  expect(manifest.dependencies).toEqual({ convex: "1.48.0" });
  expect(statSync(join(folder, "out.zip")).mode & 0o777).toBe(0o600);
  expect(leftovers()).toEqual(before);
});

test.each([
  ["http://127.0.0.1:1", undefined],
  ["http://convex.service.consul:3210", undefined],
  ["https://convex.example", "http://127.0.0.1:2"],
])("with proxy variables set and Convex at %s, the Convex CLI is given the proxy %s", async (address, proxy) => {
  writeFileSync(join(folder, "convex", "script.js"), "");
  const variables = { ...VARIABLES, HTTP_PROXY: "http://127.0.0.1:2", https_proxy: "http://127.0.0.1:2" };
  const packageFolder = join(folder, "convex");
  await createConvexCli({ ...access, address }, { variables, packageFolder }).importSnapshot("s.zip");
  expect([call().env.HTTP_PROXY, call().env.https_proxy]).toEqual([proxy, proxy]);
});

test("an import runs the Convex CLI with --replace-all and -y, so it replaces all data without prompting", async () => {
  await cli("").importSnapshot("s.zip");
  expect(call().args).toEqual(["import", "--replace-all", "-y", join(process.cwd(), "s.zip")]);
});

test("the CLI's output is relayed line by line, without colours, stack frames or the key", async () => {
  await cli(
    `process.stderr.write("\\u001b[32m- Uploading\\u001b[0m\\rdone with ${KEY}\\nat frame (x.js:1)\\nlast")`,
  ).importSnapshot("s.zip");
  expect(lines).toEqual(["- Uploading", "done with <admin key>", "last"]);
});

test("a failure reports the operation, the target and the CLI's last output, without the key", async () => {
  const failure = await cli(`console.error("first\\n✖ Error: refused ${KEY}"); process.exitCode = 3`)
    .importSnapshot("s.zip")
    .catch((error: Error) => error);
  expect((failure as Error).message).toMatch(
    /^convex import .*legacy .*http:\/\/127\.0\.0\.1:1\b.* 3: first \| ✖ Error: refused <admin key>$/,
  );
});

test("an interrupt ends the CLI and is reported as an interrupt", async () => {
  const stop = new AbortController();
  const running = cli(`console.error("begun"); setInterval(() => undefined, 1000)`, stop.signal);
  const ended = running.importSnapshot("s.zip");
  const watch = setInterval(() => lines.includes("begun") && stop.abort(), 10);
  await expect(ended).rejects.toMatchObject({
    name: "CliFailure",
    lines: ["begun"],
    message: expect.not.stringContaining("SIGTERM"),
  });
  clearInterval(watch);
});

test("an untested CLI version is refused with a fix", async () => {
  writeFileSync(join(folder, "convex", "package.json"), JSON.stringify({ version: "1.49.0" }));
  await expect(cli("").importSnapshot("s.zip")).rejects.toThrow(/ 1\.48\.0 .*1\.49\.0 .*npm ci$/);
});

test("a Convex deploy runs in a temporary folder with the app's functions and packages, but the platform's convex package", async () => {
  const app = join(folder, "app");
  for (const path of ["src/convex", "node_modules/zod", "node_modules/convex"])
    mkdirSync(join(app, path), { recursive: true });
  writeFileSync(join(app, "convex.json"), JSON.stringify({ functions: "src/convex/" }));
  writeFileSync(join(app, "src/convex/schema.ts"), "export default 1;");
  writeFileSync(join(app, ".env.local"), "CONVEX_DEPLOYMENT=dev:x");
  await cli(`writeFileSync(join(folder, "src/convex/generated.ts"), "")`).deploy(app);
  const { args, files } = call();
  expect(args).toEqual(["deploy", "--typecheck", "disable", "-y"]);
  expect(files).toEqual([
    "convex.json",
    "node_modules/convex",
    "node_modules/zod",
    "package.json",
    "src/convex/schema.ts",
  ]);
  expect(existsSync(join(app, "src/convex/generated.ts"))).toBe(false);
});

test.each([
  ["../convex", /convex\.json .*\.\.\/convex/],
  ["missing/", / missing\/ /],
])(
  "a deploy is refused if the functions folder in convex.json is outside the app or missing: %s",
  async (functions, message) => {
    writeFileSync(join(folder, "convex.json"), JSON.stringify({ functions }));
    await expect(cli("").deploy(folder)).rejects.toThrow(message);
  },
);

test("setting a Convex environment variable passes its value to the CLI through standard input, not in the arguments", async () => {
  const store = cli("");
  await store.setEnvironment({ TOKEN: "hunter2" });
  expect(call()).toMatchObject({ args: ["env", "set", "--force", "TOKEN"], stdin: "hunter2\n" });
  await store.removeEnvironment("TOKEN");
  expect(call().args).toEqual(["env", "remove", "TOKEN"]);
  expect(lines.join()).not.toContain("hunter2");
});
