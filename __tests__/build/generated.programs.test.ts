/** Tests that generated files are up to date, and that manual edits are detected. */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  appendFileSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { renderCommand } from "../../scripts/deploy/render/command";
import { parsed } from "../command/support/parsed";
import { expectTranscript } from "../command/support/transcript";
import { listDeployedJobNames } from "../../contracts/services";
import { readEnvironmentImageLock } from "../../environments/files";
import { loadEnvironment } from "../../environments/load";
import { isUneditedExample } from "../environments/support/unedited-example";

const root = join(__dirname, "..", "..");
const committed = join(root, "deploy", "nomad");
/** Lists the job files in a folder, except the JSON files, which Git ignores. */
const jobFiles = (folder: string) =>
  readdirSync(folder)
    .filter((name) => !name.endsWith(".nomad.json"))
    .sort();

/** An operator's job files show their last render. Their settings and pins change them, and must fail no check. */
const isExample = () =>
  !existsSync(join(root, "gvfx.production.ts")) &&
  isUneditedExample() &&
  Object.values(readEnvironmentImageLock(loadEnvironment())).every((image) => image?.digest === null);

test("the committed files in deploy/nomad match the output of gvfx render --hcl, which prints the same list as without --hcl", async () => {
  const out = mkdtempSync(join(tmpdir(), "gvfx-render-"));
  const render = async (...flags: string[]) => {
    const written: string[] = [];
    const write = (text: string) => void written.push(text);
    await parsed(
      renderCommand(() => loadEnvironment(), { write, logError: () => undefined }),
      ["--out", out, ...flags],
      write,
    );
    return { written: written.join("\n"), status: process.exitCode };
  };
  try {
    const plain = await render();
    expect(jobFiles(out)).toEqual([]);
    expect(await render("--hcl")).toEqual(plain);
    if (!isExample()) return;
    expectTranscript("render", ["--out", out], plain, [[out, "‹folder›"]]);
    expect(jobFiles(committed)).toEqual(jobFiles(out));
    for (const file of jobFiles(out))
      expect(readFileSync(join(committed, file), "utf8")).toBe(readFileSync(join(out, file), "utf8"));
  } finally {
    rmSync(out, { recursive: true });
  }
});

test("rendering HCL job files for staging writes to deploy/nomad.staging, and leaves production's files unchanged", () => {
  const read = (folder: string) => jobFiles(folder).map((file) => readFileSync(join(folder, file), "utf8"));
  const project = mkdtempSync(join(tmpdir(), "gvfx-render-"));
  try {
    cpSync(committed, join(project, "deploy", "nomad"), { recursive: true });
    const { status, stdout, stderr } = spawnSync("node", [join(root, "scripts", "gvfx.mjs"), "render", "--hcl"], {
      cwd: project,
      encoding: "utf8",
      env: { ...process.env, GVFX_ENV: "staging" },
    });
    expect({ status, stderr }).toEqual({
      status: 0,
      stderr: expect.stringContaining("nomad.staging/gvfx-api.nomad.hcl"),
    });
    expect(stdout).toContain("deploy/nomad/gvfx-api.nomad.json");
    expect(read(join(project, "deploy", "nomad"))).toEqual(read(committed));
    expect(read(join(project, "deploy", "nomad.staging"))).not.toEqual(read(committed));
  } finally {
    rmSync(project, { recursive: true });
  }
});

test("gvfx render writes all job files even if its standard output pipe is closed early, as by head", () => {
  const out = mkdtempSync(join(tmpdir(), "gvfx-render-"));
  try {
    const render = `node scripts/gvfx.mjs render --out ${out} | true`;
    expect(spawnSync("sh", ["-c", render], { cwd: root, encoding: "utf8" }).stderr).toBe("");
    expect(readdirSync(out).sort()).toEqual(
      listDeployedJobNames(loadEnvironment())
        .map((job) => `${job}.nomad.json`)
        .sort(),
    );
  } finally {
    rmSync(out, { recursive: true });
  }
});

describe("Terraform provider bindings", () => {
  const copy = mkdtempSync(join(tmpdir(), "gvfx-bindings-"));
  cpSync(join(root, "bindings"), join(copy, "bindings"), { recursive: true });
  cpSync(join(root, "scripts"), join(copy, "scripts"), { recursive: true });
  cpSync(join(root, "package.json"), join(copy, "package.json"));
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
  afterAll(() => rmSync(copy, { recursive: true }));
  const check = () => spawnSync("node", ["scripts/build/bindings.mjs", "--check"], { cwd: copy, encoding: "utf8" });

  test("the generated Terraform provider bindings match the committed provider schemas", () => {
    expect(check().status).toBe(0);
  });

  test.each<[string, (folder: string) => void, string]>([
    [
      "an edit",
      (folder) => appendFileSync(join(folder, "vultr", "instance", "index.ts"), "// edited\n"),
      "vultr/instance/index.ts",
    ],
    ["a file too many", (folder) => writeFileSync(join(folder, "tailscale", "stale.ts"), ""), "tailscale/stale.ts"],
    ["a file too few", (folder) => unlinkSync(join(folder, "tailscale", "acl", "index.ts")), "tailscale/acl/index.ts"],
  ])("the check of the generated provider bindings exits 1 and names the file, given %s", (_name, plant, file) => {
    rmSync(join(copy, "bindings"), { recursive: true });
    cpSync(join(root, "bindings"), join(copy, "bindings"), { recursive: true });
    plant(join(copy, "bindings"));
    const result = check();
    expect(result.status).toBe(1);
    expect(`${result.stdout}${result.stderr}`).toContain(file);
  });
});
