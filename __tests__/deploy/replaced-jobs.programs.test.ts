/** The wait for a purged job's tasks, against a real Nomad and with the deployer's token. */
import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deployerRules, nomadPolicyText } from "../../constructs/access/nomad-rules";
import { waitForPurgedJobs } from "../../scripts/deploy/replaced-jobs";
import { NomadApi } from "../../scripts/systems/nomad/api";
import { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import { NomadAgent, waitFor } from "../jobs/support/nomad-agent";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";

describeUnless(missingProgram("nomad"), "a job that is purged while its task runs", () => {
  const agent = new NomadAgent("gvfx");
  beforeAll(() => agent.start());
  afterAll(() => agent.stop());

  test("is not created again before that task has exited", async () => {
    const folder = mkdtempSync(join(tmpdir(), "purged-"));
    const script = `cd ${folder}; trap 'sleep 3; touch exited; exit' INT TERM; touch started; while sleep 0.1; do :; done`;
    const Config = { command: "/bin/sh", args: ["-c", script] };
    const Tasks = [{ Name: "main", Driver: "raw_exec", KillTimeout: 20e9, Config }];
    await agent.call("POST", "jobs", { Job: { ID: "gvfx-metrics", TaskGroups: [{ Name: "main", Tasks }] } });
    await waitFor("the task", () => existsSync(join(folder, "started")));
    await agent.call("POST", "acl/policy/deployer", {
      Name: "deployer",
      Rules: nomadPolicyText(deployerRules("gvfx")),
    });
    const { SecretID } = await agent.call<{ SecretID: string }>("POST", "acl/token", {
      Type: "client",
      Policies: ["deployer"],
    });
    const nomad = new NomadApi({ addresses: [agent.address], namespace: "gvfx", token: SecretID });
    const operator = new NomadOperatorClient(nomad.endpoint);

    await operator.deregister("gvfx-metrics", true);
    expect(existsSync(join(folder, "exited"))).toBe(false);
    await waitForPurgedJobs(nomad, operator, ["gvfx-metrics"], { say: () => undefined });
    expect(existsSync(join(folder, "exited"))).toBe(true);
  });
});
