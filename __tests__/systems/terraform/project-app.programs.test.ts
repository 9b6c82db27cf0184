/** gvfx synthesizes by running the project's app. The project is a temporary folder that uses the platform as a package. */
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { STACK_IDS } from "../../../contracts/stacks";
import { loadEnvironment } from "../../../environments/load";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { findProjectApp } from "../../../scripts/systems/terraform/project-app";
import { listProjectFiles } from "../../../scripts/systems/terraform/project-files";
import { synthesizeCached } from "../../../scripts/systems/terraform/synth-cache";
import { problem } from "../../command/support/problem";

const PACKAGE = "tv-goldviewfx-platform";
const IMPORTS = `
import { Variable } from "@cdktf/provider-nomad/lib/variable";
import { App, AssetType, TerraformAsset, TerraformOutput, TerraformStack } from "cdktf";
import { declareStacks, ExtensionStack, loadEnvironment, runApp } from "${PACKAGE}";
import { synthesize, synthesizeInPlace } from "${PACKAGE}/synth";`;

const home = process.cwd();
const folder = realpathSync(mkdtempSync(join(tmpdir(), "gvfx-project-")));
beforeEach(() => {
  process.chdir(folder);
  for (const name of readdirSync(".")) rmSync(name, { recursive: true });
  symlinkSync(join(SOURCE_ROOT, "node_modules"), "node_modules");
});
afterAll(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
const writeMain = (code: string): void => write("main.ts", `${IMPORTS}\n${code}`);
const nameApp = (app: string, more = {}): void => write("cdktf.json", JSON.stringify({ app, ...more }));
const synthesize = (name?: string) => synthesizeCached(loadEnvironment(name), "sources");
const SYNTH = `node ${join(SOURCE_ROOT, "scripts/synth.cjs")}`;

test("main.ts adds resources and stacks, and a change of a file that it imports or reads takes effect", async () => {
  const helper = (prefix: string): string =>
    `export const value = "${prefix}" + require("node:fs").readFileSync(__dirname + "/value.txt", "utf8");`;
  write("own/index.ts", helper("a"));
  write("own/value.txt", "1");
  writeMain(`import { value } from "./own";
    if (require.main === module) runApp((app, environment) => {
      const stacks = declareStacks(app, environment);
      new Variable(stacks.app, "mine", { path: "mine", items: { value } });
      new TerraformAsset(new ExtensionStack(app, "extras", { environment }), "zip", { path: __dirname + "/own", type: AssetType.ARCHIVE, assetHash: "h" });
    });`);
  const readItems = async () => (await synthesize()).stacks.app.terraform.resource!.nomad_variable.mine.items;
  expect(await readItems()).toEqual({ value: "a1" });
  expect(readFileSync("cdktf.out/stacks/extras/assets/zip/h/archive.zip", "latin1")).toContain("value.txt");
  expect(listProjectFiles()).toEqual(["main.ts", "own/index.ts", "own/value.txt"]);
  write("own/value.txt", "2");
  expect(await readItems()).toEqual({ value: "a2" });
  write("own/index.ts", helper("b"));
  expect(await readItems()).toEqual({ value: "b2" });
  write("own.ts", 'export const value = "c";');
  expect(await readItems()).toEqual({ value: "c" });
}, 120_000);

test.each([
  ["synthesizeInPlace without a folder", "synthesizeInPlace(environment, undefined, declare);"],
  ["synthesize", "synthesize(environment, undefined, declare);"],
  ["its own App", "const app = new App(); declare(app); app.synth();"],
])(
  "a main.ts that uses %s gets cdktf.json's context, the environment and a release's image lock",
  async (_, call) => {
    nameApp(`true && ${SYNTH}`, { context: { team: "ml" } });
    writeMain(`const environment = loadEnvironment(process.env.GVFX_ENV);
    function declare(app) {
      declareStacks(app, environment);
      new TerraformOutput(new TerraformStack(app, "plain"), "team", { value: app.node.getContext("team") });
    }
    ${call}`);
    const digest = `sha256:${"ab".repeat(32)}`;
    const lock = JSON.parse(readFileSync(join(SOURCE_ROOT, "images.lock.json"), "utf8"));
    write("candidate.json", JSON.stringify({ ...lock, backend: { ...lock.backend, digest } }));
    const staging = loadEnvironment("staging");
    const { stacks, held } = await synthesizeCached({
      ...staging,
      images: { ...staging.images, lockFile: "candidate.json" },
    });
    expect(stacks.plain.terraform.output).toEqual({ team: { value: "ml" } });
    expect(JSON.stringify(stacks.app.terraform)).toContain(digest);
    expect(held).toBeGreaterThan(10);
    expect(existsSync("cdktf.out.staging/stacks/plain/cdk.tf.json")).toBe(true);
  },
  120_000,
);

test.each([
  ["writes nothing", "", "app-wrote-nothing"],
  ["ignores CDKTF_OUTDIR", 'synthesize(loadEnvironment("staging"), "cdktf.out.staging");', "app-wrote-nothing"],
  ["ignores GVFX_ENV", "synthesize(loadEnvironment());", "app-other-environment"],
  ["omits the platform", 'runApp((app) => new TerraformStack(app, "app"));', "app-omits-stacks"],
  ["throws", 'runApp(() => { throw new Error("unfinished"); });', "app-failed"],
  ["does not compile", "runApp((", "app-failed"],
])(
  "a main.ts that %s is refused, and leaves no stack to deploy",
  async (_, code, id) => {
    write("cdktf.out.staging/stacks/app/cdk.tf.json", "{}");
    writeMain(code);
    await expect(synthesize("staging")).rejects.toThrow(problem(id));
    expect(existsSync("cdktf.out.staging/stacks/app/cdk.tf.json")).toBe(false);
  },
  120_000,
);

test("the stacks of an app that calls app.synth() itself are still searched for secrets", async () => {
  const key = ["-----BEGIN", "PRIVATE KEY-----"].join(" ");
  writeMain(`const app = new App();
    new TerraformOutput(declareStacks(app, loadEnvironment()).app, "key", { value: "${key}" });
    app.synth();`);
  await expect(synthesize()).rejects.toThrow("[no-secret-in-synth] app");
}, 120_000);

test("only the platform's unmodified main.ts is cached, and another program's main.ts is not run", async () => {
  write("main.ts", "process.exit(3);");
  expect(findProjectApp().isStock).toBe(true);
  expect(Object.keys((await synthesize()).stacks).sort()).toEqual([...STACK_IDS].sort());
  nameApp(SYNTH);
  await expect(synthesize()).rejects.toThrow(problem("app-failed", { status: 3 }));
  rmSync("main.ts");
  expect(findProjectApp().isStock).toBe(true);
  write("cdktf.json", "{");
  expect(findProjectApp).toThrow(problem("cdktf-json"));
}, 120_000);

test("gvfx preview shows an added stack, and the app's output goes to standard error", () => {
  writeMain(`console.log("from the app");
    runApp((app, environment) => {
      declareStacks(app, environment);
      new Variable(new ExtensionStack(app, "extras", { environment }), "mine", { path: "mine", items: {} });
    });`);
  const { status, stdout, stderr } = spawnSync("node", [join(SOURCE_ROOT, "scripts/gvfx.mjs"), "preview"], {
    encoding: "utf8",
  });
  expect([status, stderr]).toEqual([0, "from the app\n"]);
  expect(stdout).toContain("extras");
  expect(stdout).not.toContain("from the app");
}, 120_000);
