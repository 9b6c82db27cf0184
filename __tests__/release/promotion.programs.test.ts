/** The request with which a rollback promotes its canaries, on a real Nomad with the operator's token. */
import { nomadPolicyText, operatorRules } from "../../constructs/access/nomad-rules";
import { NomadApi } from "../../scripts/systems/nomad/api";
import { NomadAgent, waitFor } from "../jobs/support/nomad-agent";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";

const ID = "replicas";
const HOUR_NS = 3_600e9;
const job = (version: string) => ({
  ID,
  Namespace: "gvfx",
  TaskGroups: [
    {
      Name: ID,
      Count: 2,
      Update: {
        ...{ Canary: 2, AutoPromote: true, HealthCheck: "task_states" },
        ...{ MinHealthyTime: HOUR_NS, HealthyDeadline: 2 * HOUR_NS, ProgressDeadline: 0 },
      },
      Tasks: [{ Name: ID, Driver: "raw_exec", Config: { command: "sleep", args: ["60"] }, Env: { version } }],
    },
  ],
});

describeUnless(missingProgram("nomad"), "marking allocations healthy", () => {
  const agent = new NomadAgent("gvfx");
  beforeAll(() => agent.start(), 120_000);
  afterAll(() => agent.stop());

  test("ends a deployment, and promotes its canaries, before their healthy time", async () => {
    await agent.call("POST", "acl/policy/operator", {
      Name: "operator",
      Rules: nomadPolicyText(operatorRules("gvfx")),
    });
    const token = await agent.call<{ SecretID: string }>("POST", "acl/token", {
      Type: "client",
      Policies: ["operator"],
    });
    const nomad = new NomadApi({ addresses: [agent.address], namespace: "gvfx", token: token.SecretID });
    for (const version of [0, 1]) {
      await nomad.registerJob(job(String(version)));
      const listStarted = async () =>
        (await nomad.allocations(ID)).filter((it) => it.JobVersion === version && it.ClientStatus === "running");
      await waitFor("both replicas", async () => (await listStarted()).length === 2);
      const started = (await listStarted()).map((it) => it.ID);
      await nomad.markHealthy((await nomad.latestDeployment(ID))!.ID, started);
      await waitFor("the deployment's end", async () => (await nomad.latestDeployment(ID))!.Status === "successful");
    }
    const kept = (await nomad.allocations(ID)).filter(({ DesiredStatus }) => DesiredStatus === "run");
    expect(kept.map(({ JobVersion }) => JobVersion)).toEqual([1, 1]);
    await nomad.purgeJob(ID);
  }, 120_000);
});
