/** Tests that the bundle that synth runs is never stale. They edit a copy of the sources. */
import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(__dirname, "..", "..");
const copy = mkdtempSync(join(tmpdir(), "gvfx-bundle-"));
for (const entry of [
  "main.ts",
  "index.ts",
  "synth.ts",
  "bindings",
  "constructs",
  "contracts",
  "environments",
  "images",
  "runtime",
  "scripts",
  "stacks",
  "images.lock.json",
  "tsconfig.json",
  "package-lock.json",
  "package.json",
])
  cpSync(join(root, entry), join(copy, entry), { recursive: true });
symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
// Independent of the operator's own environments.
for (const own of ["production", "staging"])
  writeFileSync(
    join(copy, "environments", `${own}.ts`),
    readFileSync(join(root, "environments", "example.ts"), "utf8").replaceAll(
      "environments/example.",
      `environments/${own}.`,
    ),
  );
afterAll(() => rmSync(copy, { recursive: true }));

const synth = () =>
  spawnSync("node", ["scripts/synth.cjs"], {
    cwd: copy,
    encoding: "utf8",
    env: { PATH: process.env.PATH, HOME: process.env.HOME },
  });
const app = () => readFileSync(join(copy, "cdktf.out", "stacks", "app", "cdk.tf.json"), "utf8");
const bundle = join(copy, "dist", "bundle", "main.cjs");
const record = join(copy, "dist", "bundle", "main.json");

const withCpu = (source: string, mhz: number): string =>
  source.replace("metrics: {},", `metrics: {}, resources: { api: { cpuMhz: ${mhz} } },`);

test("editing an environment file changes the next synth output, and reverting the edit restores it", () => {
  expect(synth()).toMatchObject({ status: 0, stderr: "" });
  const before = app();
  const file = join(copy, "environments", "production.ts");
  const source = readFileSync(file, "utf8");
  writeFileSync(file, withCpu(source, 1234));
  expect(synth().status).toBe(0);
  expect(app()).toContain('\\"CPU\\":1234');
  writeFileSync(file, source);
  expect(synth().status).toBe(0);
  expect(app()).toBe(before);
});

test("adding a comment or an unused source file does not change the synth output", () => {
  const before = app();
  appendFileSync(join(copy, "constructs", "jobs", "worker.ts"), "\n// A comment.\n");
  writeFileSync(join(copy, "constructs", "unused.ts"), "export const unused = 1;\n");
  expect(synth().status).toBe(0);
  expect(app()).toBe(before);
});

test("synth rebuilds its cached JavaScript bundle if the bundle was edited by hand", () => {
  const before = app();
  const sound = readFileSync(bundle, "utf8");
  writeFileSync(bundle, "process.exit(3);");
  expect(synth().status).toBe(0);
  expect(readFileSync(bundle, "utf8")).toBe(sound);
  expect(app()).toBe(before);
});

test("synth does not rebuild its bundle if no source has changed, and keeps exactly one V8 code cache file", () => {
  const inode = () => readdirSync(join(copy, "dist", "bundle")).sort();
  synth();
  const files = inode();
  const writtenAt = () => files.map((file) => statSync(join(copy, "dist", "bundle", file)).mtimeMs);
  const before = writtenAt();
  expect(synth().status).toBe(0);
  // A code cache that V8 rejects is written again.
  expect(writtenAt()).toEqual(before);
  expect(inode()).toEqual(files);
  expect(files.filter((file) => /^main\..*\.cache$/.test(file))).toHaveLength(1);
});

test("a source file rewritten with the same content is read again only once, and does not cause a rebuild of the bundle", () => {
  synth();
  const [before, recorded] = [statSync(bundle).mtimeMs, readFileSync(record, "utf8")];
  const file = join(copy, "environments", "production.ts");
  writeFileSync(file, readFileSync(file));
  expect(synth().status).toBe(0);
  expect(statSync(bundle).mtimeMs).toBe(before);
  expect(readFileSync(record, "utf8")).not.toBe(recorded);
  const after = readFileSync(record, "utf8");
  synth();
  expect(readFileSync(record, "utf8")).toBe(after);
});

test("synth picks up a source edit that keeps the file's size and modification time", () => {
  const file = join(copy, "environments", "production.ts");
  const source = readFileSync(file, "utf8");
  writeFileSync(file, withCpu(source, 1234));
  synth();
  const { atime, mtime } = statSync(file);
  writeFileSync(file, withCpu(source, 4321));
  utimesSync(file, atime, mtime);
  expect(synth().status).toBe(0);
  expect(app()).toContain('\\"CPU\\":4321');
  writeFileSync(file, source);
});

test("an edit in runtime/ changes the synth bundle's source hash, although the edited file is not in the bundle", () => {
  const sources = () =>
    spawnSync("node", ["-p", 'require("./scripts/bundle.cjs").freshBundle("main.ts").sources'], {
      cwd: copy,
      encoding: "utf8",
    }).stdout;
  const before = sources();
  expect(before).toMatch(/^[0-9a-f]{64}\n$/);
  appendFileSync(join(copy, "runtime", "guardian", "verdict.ts"), "\n// A comment.\n");
  expect(sources()).not.toBe(before);
});

test("editing comments or formatting in runtime/ changes no synthesized stack, but editing code there does", () => {
  const stacks = () => {
    expect(synth()).toMatchObject({ status: 0, stderr: "" });
    return ["foundation", "data-plane", "app", "cutover"].map((name) =>
      readFileSync(join(copy, "cdktf.out", "stacks", name, "cdk.tf.json"), "utf8"),
    );
  };
  const runtime = join(copy, "runtime");
  const edit = (file: string, change: (source: string) => string) =>
    writeFileSync(join(runtime, file), change(readFileSync(join(runtime, file), "utf8")));
  const before = stacks();

  const layout = "--print-width 50 --use-tabs --single-quote --no-semi --arrow-parens avoid --end-of-line crlf";
  const formatted = spawnSync(
    join(root, "node_modules/.bin/prettier"),
    ["--write", ...layout.split(" "), "*/*.{ts,css}"],
    { cwd: runtime, encoding: "utf8" },
  );
  const files = formatted.stdout.match(/^\S+/gm)!;
  expect(files).toEqual(expect.arrayContaining(["worker-lease/protocol.ts", "dashboard/style.css"]));
  for (const file of files) {
    const comment = file.endsWith(".css") ? "/* Edited. */" : "// Edited.";
    edit(file, (source) => `/** Edited. */\n${source.replace(/ \{\r$/gm, ` { ${comment}`)}`);
  }
  edit("dashboard/index.html", (source) => source.replaceAll("\n", "\n\t<!-- Edited. -->\n"));
  edit("wal-receiver.sh", (source) => source.replace(/^ *# .*$/gm, "# Edited.\n# Twice."));
  expect(stacks()).toEqual(before);

  edit("worker-lease/start.ts", (source) => `${source}globalThis.edited = true;\n`);
  expect(stacks().map((stack, index) => stack !== before[index])).toEqual([false, false, true, false]);
  cpSync(join(root, "runtime"), runtime, { recursive: true });
});

test.each(["stacks/platform.ts", "scripts/build/lazy-archiver.cjs"])(
  "an edit of %s takes effect in the next synth run, despite the cached bundle",
  (path) => {
    const source = readFileSync(join(copy, path), "utf8");
    appendFileSync(join(copy, path), 'console.log("edited");');
    expect(synth().stdout).toBe("edited\n");
    writeFileSync(join(copy, path), source);
    expect(synth().stdout).toBe("");
  },
);

test("an invalid environment prints its errors, exits 1 and synthesizes nothing", () => {
  rmSync(join(copy, "cdktf.out"), { recursive: true });
  const file = join(copy, "environments", "production.ts");
  const source = readFileSync(file, "utf8");
  writeFileSync(
    file,
    source
      .replace('tailnetAddress: "100.64.0.11"', 'tailnetAddress: "10.0.0.11"')
      .replace("consul: { address:", "consul: { aclsEnabled: false, address:"),
  );
  const result = synth();
  writeFileSync(file, source);
  expect(result.status).toBe(1);
  expect(result.stderr).toMatch(
    /"production".* 2 .*\n {2}nodes\[0\]\.tailnetAddress: .*\n.*"100\.64\.0\.11"\n {2}consul\.aclsEnabled: /,
  );
  expect(existsSync(join(copy, "cdktf.out"))).toBe(false);
});
