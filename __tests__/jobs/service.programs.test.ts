/** The real Nomad validates the jobs that follow from `services`. */
import { spawnSync } from "node:child_process";
import { imagePrepullJob } from "../../constructs/jobs/prepull";
import { serviceJobs } from "../../constructs/jobs/service";
import { renderJobJson } from "../../constructs/nomad/render";
import { describeUnless } from "../systems/terraform/support/terraform";
import { pinned } from "./support/example-environment";
import { SERVICES, withServices } from "./support/service-examples";

const hasNomad = spawnSync("nomad", ["version"]).status === 0;
const env = withServices({ ...SERVICES, ["a".repeat(54)]: { image: "redis:8", port: 7000 } });
const jobs = [...serviceJobs(env, pinned), imagePrepullJob(env, pinned)];

describeUnless(hasNomad ? undefined : "nomad is not on PATH", "nomad job validate accepts the job", () => {
  test.each(jobs)("$id", (job) => {
    // With an unreachable address, the Nomad CLI validates the job locally.
    const { stdout, stderr } = spawnSync("nomad", ["job", "validate", "-json", "-"], {
      input: renderJobJson(job),
      env: { PATH: process.env.PATH, NOMAD_ADDR: "http://127.0.0.1:1" },
      encoding: "utf8",
    });
    expect(`${stdout}${stderr}`).toMatch(/Job validation successful/);
    expect(stdout).not.toMatch(/Warning/);
  });
});
