/** The layers of the source, with the real linter, in a copy of the source. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const ROOT = join(__dirname, "..", "..");
let copy: string;
const run = (program: string, ...args: string[]) =>
  spawnSync(join(ROOT, "node_modules/.bin", program), args, { cwd: copy, encoding: "utf8" });

beforeEach(() => {
  copy = mkdtempSync(join(tmpdir(), "gvfx-layers-"));
  const folders = [
    "bindings",
    "constructs",
    "contracts",
    "environments",
    "images",
    "lab",
    "migration",
    "runtime",
    "scripts",
    "stacks",
  ];
  for (const name of [...folders, ...readdirSync(ROOT).filter((file) => /\.(ts|json)$/.test(file))])
    cpSync(join(ROOT, name), join(copy, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(copy, "node_modules"));
});
afterEach(() => rmSync(copy, { recursive: true }));

test("the linter reports each deliberately added import across layers, direct write, unquoted shell value, match on a message and misplaced API path, and nothing else", () => {
  const planted = [
    ["command/a.ts", 'import "../systems/http";', "layers"],
    ["systems/nomad/a.ts", 'export * from "../../health/open";', "layers"],
    ["data/a.ts", 'export type { Check } from "../health/doctor/check";', "layers"],
    ["data/b.ts", 'export type Check = import("../health/doctor/check").Check;', "layers"],
    ["build/a.ts", 'void import("../registry");', "layers"],
    ["drill/a.ts", 'import "../../migration/add-on/commands";', "layers"],
    ["gvfx.ts", 'import "../migration/add-on/commands";', "layers"],
    ["health/c.ts", 'import "../../lab/constructs/names";', "layers"],
    ["health/f.cjs", 'require("../../lab/add-on/access");', "layers"],
    ["add-ons.ts", 'require("../lab/add-on/commands"); require("../lab/commands/up");', "layers"],
    ["../stacks/a.ts", 'import "../lab/stack";', "layers"],
    ["../a.ts", 'export type { Lab } from "./lab/environments/schema";', "layers"],
    ["../migration/a.ts", 'import "../lab/commands/up";', "layers"],
    ["../migration/b.ts", 'console.error("a");', "filtered-output"],
    ["../lab/drills/a.ts", 'export const path = "/v1/jobs";', "api-paths"],
    ["unknown/a.ts", 'import "../command/io";', "layers"],
    ["keys/a.ts", 'import { writeFileSync as save } from "node:fs"; save("a", "");', "whole-files"],
    ["keys/b.ts", 'import fs from "fs"; fs.writeSync(3, "");', "whole-files"],
    ["keys/c.mjs", 'export const { appendFile } = await import("node:fs/promises");', "whole-files"],
    ["keys/d.ts", "process.stdout.write(String(process.stdout.isTTY));", "filtered-output"],
    ["keys/e.ts", 'console.error("a");', "filtered-output"],
    ["keys/f.ts", 'export const options = { stdio: "inherit" };', "filtered-output"],
    ["data/c.ts", 'export const script = (path: string) => `echo "${path} changed" >&2`;', "shell-values"],
    ["health/d.ts", 'export const isGone = (error: Error) => error.message.includes("404");', "message-matching"],
    ["health/e.ts", "export const isGone = ({ message }: Error) => /404/.test(message);", "message-matching"],
    ["health/a.ts", 'export const path = "/v1/jobs";', "api-paths"],
    ["health/b.ts", "export const url = (host: string) => `${host}/api/query`;", "api-paths"],
  ];
  for (const [file, text] of planted) {
    mkdirSync(dirname(join(copy, "scripts", file)), { recursive: true });
    writeFileSync(join(copy, "scripts", file), text);
  }
  const { diagnostics } = JSON.parse(run("oxlint", "--format=json", "--ignore-pattern=node_modules").stdout);
  expect(diagnostics.map(({ filename, code }: Record<string, string>) => `${filename} ${code}`).sort()).toEqual(
    planted.map(([file, , rule]) => `${join("scripts", file)} gvfx(${rule})`).sort(),
  );
}, 120_000);
