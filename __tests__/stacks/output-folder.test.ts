/** Environments never mix: each has its own output folder and its own initialization, with cdktf and with gvfx. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { synthesizeToOutputFolder } from "../../constructs/state/output-folder";
import { clearForeignBackendCache } from "../../constructs/state/initialization";

const home = process.cwd();
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "gvfx-output-"));
  process.chdir(folder);
});
afterEach(() => {
  process.chdir(home);
  rmSync(folder, { recursive: true });
});

/** Returns a synth function that writes its output as cdktf does. */
const synth = (text: string) => (outdir: string) => {
  mkdirSync(join(outdir, "stacks", "app"), { recursive: true });
  writeFileSync(join(outdir, "stacks", "app", "cdk.tf.json"), text);
  writeFileSync(
    join(outdir, "manifest.json"),
    JSON.stringify({
      stacks: {
        app: {
          name: "app",
          workingDirectory: "stacks/app",
          synthesizedStackPath: "stacks/app/cdk.tf.json",
          stackMetadataPath: "stacks/app/metadata.json",
        },
      },
    }),
  );
};
const read = (...path: string[]) => readFileSync(join(...path), "utf8");

test("staging's stacks go to their own folder, where cdktf's manifest points, and production's stacks are unchanged", () => {
  expect(synthesizeToOutputFolder("production", synth("production"), "cdktf.out")).toBe("cdktf.out");
  expect(synthesizeToOutputFolder("staging", synth("staging"), "cdktf.out")).toBe("cdktf.out.staging");
  expect(read("cdktf.out", "stacks", "app", "cdk.tf.json")).toBe("production");
  const { app } = (JSON.parse(read("cdktf.out", "manifest.json")) as { stacks: Record<string, Record<string, string>> })
    .stacks;
  expect(read("cdktf.out", app.synthesizedStackPath)).toBe("staging");
  expect(app.workingDirectory).toBe(join("..", "cdktf.out.staging", "stacks", "app"));
});

test("synth through gvfx writes no cdktf manifest to cdktf.out, and writes the stacks directly to an output folder if one is given", () => {
  synthesizeToOutputFolder("staging", synth("staging"));
  expect(existsSync("cdktf.out")).toBe(false);
  expect(synthesizeToOutputFolder("staging", synth("staging"), "before")).toBe("before");
  expect(read("before", "stacks", "app", "cdk.tf.json")).toBe("staging");
});

test("an unchanged file is not rewritten, because Terraform may be reading it", () => {
  synthesizeToOutputFolder("production", synth("one"));
  const file = join("cdktf.out", "stacks", "app", "cdk.tf.json");
  const written = statSync(file, { bigint: true }).mtimeNs;
  synthesizeToOutputFolder("production", synth("one"));
  expect(statSync(file, { bigint: true }).mtimeNs).toBe(written);
  synthesizeToOutputFolder("production", synth("two"));
  expect(read(file)).toBe("two");
});

test("a failed synth removes the previous cdk.tf.json, and keeps the stack's .terraform folder", () => {
  const fails = () => {
    throw new Error("[a-rule] is broken");
  };
  expect(() => synthesizeToOutputFolder("staging", fails)).toThrow("[a-rule] is broken");
  expect(existsSync("cdktf.out.staging")).toBe(false);
  synthesizeToOutputFolder("production", synth("one"));
  mkdirSync(join("cdktf.out", "stacks", "app", ".terraform"));
  expect(() => synthesizeToOutputFolder("production", fails)).toThrow();
  expect([
    existsSync(join("cdktf.out", "stacks", "app", "cdk.tf.json")),
    existsSync(join("cdktf.out", "stacks", "app", ".terraform")),
  ]).toEqual([false, true]);
});

describe("a stack folder in which an earlier release ran terraform init", () => {
  const file = join("cdktf.out", "stacks", "app", ".terraform", "terraform.tfstate");
  const remembers = (backend: object) => {
    mkdirSync(join("cdktf.out", "stacks", "app", ".terraform"), { recursive: true });
    writeFileSync(file, JSON.stringify({ version: 3, terraform_version: "1.11.4", backend }));
  };
  const staging = [
    { kind: "local", folder: ".gvfx/state/staging" },
    {
      kind: "hcp",
      hostname: "app.terraform.io",
      organization: "example-org",
      project: "p",
      workspacePrefix: "gvfx-staging",
    },
  ] as const;

  test.each([
    [
      "another environment's file",
      { type: "local", config: { path: "../../../.gvfx/state/staging/app.tfstate", workspace_dir: null }, hash: 1 },
      false,
    ],
    [
      "another environment's workspace",
      {
        type: "cloud",
        config: {
          hostname: null,
          organization: "example-org",
          workspaces: { name: "gvfx-staging-app", project: null, tags: null },
        },
      },
      false,
    ],
    ["its own", { type: "local", config: { path: "../../../.gvfx/state/production/app.tfstate" } }, true],
    ["one that it had before", { type: "local", config: { path: "../../../elsewhere/app.tfstate" } }, true],
    ["a backend that nobody here uses", { type: "s3", config: { bucket: "b" } }, true],
  ])(
    "has its cached backend configuration deleted only if that backend belongs to another environment: %s",
    (_what, backend, kept) => {
      remembers(backend);
      clearForeignBackendCache("cdktf.out", ["app", "cutover"], staging);
      expect(existsSync(file)).toBe(kept);
    },
  );
});
