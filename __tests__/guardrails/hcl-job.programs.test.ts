/** The real Nomad reads a job file as HclJob does, and accepts patched jobs. Neither command needs a server. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HclJob } from "../../constructs/nomad/hcl-job";
import { evaluateJobs, parseHcl } from "../../constructs/nomad/hcl-syntax";
import { convertHclJobs } from "../../constructs/nomad/hcl-to-api";
import { describeUnless } from "../systems/terraform/support/terraform";
import { jobOf, synthesizeWith, whoami } from "./support/extended";

const env = { PATH: process.env.PATH, NOMAD_ADDR: `unix://${join(tmpdir(), "no-server.sock")}` };
const nomad = (args: string[], input: string): string =>
  execFileSync("nomad", ["job", ...args, "-"], { input, env, encoding: "utf8", maxBuffer: 2 ** 26 });

/** Nomad's HCL parser fills in defaults that its server adds to a JSON job. An empty list equals none. */
const DEFAULTS: Readonly<Record<string, unknown>> = { Splay: 5e9, Perms: "0644", ErrMissingKey: false };
const read = (args: string[], text: string): unknown =>
  JSON.parse(nomad(["run", "-output", ...args], text), (key, value: unknown) =>
    Array.isArray(value) && value.length === 0 ? null : (value ?? DEFAULTS[key] ?? null),
  );

describeUnless(spawnSync("nomad", ["version"]).status === 0 ? undefined : "nomad is not on PATH", "with Nomad", () => {
  test("a job file is converted to the job that Nomad's parser returns", () => {
    const text = readFileSync(join(__dirname, "support", "everything.nomad.hcl"), "utf8");
    const report = jest.fn();
    const tree = parseHcl(text, "everything", report)!;
    const [job] = convertHclJobs(evaluateJobs(tree, { variables: {}, folder: "." }, report), report);
    expect(report).not.toHaveBeenCalled();
    expect(read(["-json"], JSON.stringify(job))).toEqual(read([], text));
  });

  test("a patched job and completed job files are valid", () => {
    const Config = { shm_size: 2 ** 30, labels: { team: "ml" }, devices: [{ host_path: "/dev/dri" }] };
    const types = ["service", "system", "batch", "sysbatch"];
    const { app } = synthesizeWith(
      {
        patches: { "gvfx-rl-service": { task: { Config, KillTimeout: "45s" }, group: { Count: 3 } } },
        waivers: [{ rule: "known-fields", job: "gvfx-rl-service", reason: "trains on the GPU" }],
      },
      (stacks) =>
        types.map((type) => {
          const hcl = whoami({ job: `type = "${type}"` }).replace('job "whoami"', `job "${type}"`);
          return new HclJob(stacks.app, `own-${type}`, { hcl });
        }),
    );
    for (const id of ["gvfx-rl-service", ...types])
      expect(nomad(["validate", "-json"], JSON.stringify(jobOf(app, id)))).toContain("Job validation successful");
  });
});
