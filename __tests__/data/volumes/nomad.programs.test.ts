import { deployerRules, nomadPolicyText } from "../../../constructs/access/nomad-rules";
import { serviceJobs } from "../../../constructs/jobs/service";
import { volumeBackupJobs } from "../../../constructs/jobs/volume-backup";
import { renderJob } from "../../../constructs/nomad/render";
import { listHostVolumes } from "../../../contracts/volumes";
import { pinned, withoutVault } from "../../jobs/support/example-environment";
import { NomadAgent } from "../../jobs/support/nomad-agent";
import { missingProgram } from "../../keys/secrets/support/dev-servers";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { SERVICES, withServices } from "./support/environment";

describeUnless(missingProgram("nomad"), "the jobs that mount a service's volume, in a real Nomad", () => {
  const agent = new NomadAgent("gvfx");
  const env = { ...withoutVault, services: withServices({ redis: SERVICES.redis }).services };
  beforeAll(() => agent.start());
  afterAll(() => agent.stop());

  // The agent declares no such volume, so it runs neither job.
  test.each([
    ["refuses them if it lacks the volumes", listHostVolumes({}), 403],
    ["accepts them", listHostVolumes(env), 200],
  ])("a deployer's policy %s", async (_, volumes, status) => {
    const Rules = nomadPolicyText(deployerRules("gvfx", volumes));
    await agent.call("POST", "acl/policy/deployer", { Name: "deployer", Rules });
    const token = await agent.call<{ SecretID: string }>("POST", "acl/token", {
      Type: "client",
      Policies: ["deployer"],
    });
    for (const job of [...serviceJobs(env, pinned), ...volumeBackupJobs(env, pinned)]) {
      const response = await fetch(`${agent.address}/v1/jobs`, {
        method: "POST",
        headers: { "x-nomad-token": token.SecretID },
        body: JSON.stringify({ Job: { ...renderJob(job), Region: undefined } }),
      });
      expect({ status: response.status, said: await response.text() }).toMatchObject({ status });
    }
  });
});
