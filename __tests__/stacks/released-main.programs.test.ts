/** An operator's copy of 1.3.0's main.ts works with today's modules. */
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { STACK_IDS } from "../../contracts/stacks";
import manifest from "../../package.json";

const RELEASED = join(__dirname, "released-main");
const checkout = mkdtempSync(join(tmpdir(), "gvfx-released-main-"));

beforeAll(() => {
  for (const path of ["package.json", ...manifest.files.filter((name) => !name.startsWith("!"))])
    cpSync(path, join(checkout, path), { recursive: true });
  symlinkSync(resolve("node_modules"), join(checkout, "node_modules"));
});
afterAll(() => rmSync(checkout, { recursive: true }));

function synthesize(variables: object) {
  const env = { PATH: process.env.PATH, CDKTF_OUTDIR: "cdktf.out", ...variables };
  return spawnSync(process.execPath, ["scripts/synth.cjs"], { cwd: checkout, env, encoding: "utf8" });
}

test.each(readdirSync(RELEASED))(
  "an earlier release's main.ts (%s) still synthesizes the stacks, and reports an unknown environment without a stack trace",
  (file) => {
    cpSync(join(RELEASED, file), join(checkout, "main.ts"));
    rmSync(join(checkout, "cdktf.out"), { recursive: true, force: true });
    expect(synthesize({})).toMatchObject({ status: 0, stderr: "" });
    expect(STACK_IDS.filter((id) => !existsSync(join(checkout, "cdktf.out/stacks", id, "cdk.tf.json")))).toEqual([]);
    const { status, stderr } = synthesize({ GVFX_ENV: "absent" });
    expect([status, stderr.includes("absent"), /^ +at /m.test(stderr)]).toEqual([1, true, false]);
  },
);
