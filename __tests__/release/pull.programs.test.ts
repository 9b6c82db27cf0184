/** A release's pull job on a real Nomad, with the deployer's token. A shell script stands in for Docker's pull. */
import { deployerRules, nomadPolicyText, readerRules } from "../../constructs/access/nomad-rules";
import { buildReleaseImagePullJob } from "../../constructs/jobs/prepull";
import { pullImages } from "../../scripts/deploy/images/pull";
import { NomadApi } from "../../scripts/systems/nomad/api";
import { problem } from "../command/support/problem";
import { NomadAgent, waitFor } from "../jobs/support/nomad-agent";
import { environment } from "../jobs/support/example-environment";
import { missingProgram } from "../keys/secrets/support/dev-servers";
import { describeUnless } from "../systems/terraform/support/terraform";

describeUnless(missingProgram("nomad"), "the job that pulls images onto the nodes before a release", () => {
  const agent = new NomadAgent("gvfx");
  const clients: Record<string, NomadApi> = {};
  let node: string;
  let count = 0;
  beforeAll(async () => {
    await agent.start();
    for (const [Name, rules] of Object.entries({ deployer: deployerRules("gvfx"), reader: readerRules("gvfx") })) {
      await agent.call("POST", `acl/policy/${Name}`, { Name, Rules: nomadPolicyText(rules) });
      const token = await agent.call<{ SecretID: string }>("POST", "acl/token", { Type: "client", Policies: [Name] });
      clients[Name] = new NomadApi({ addresses: [agent.address], namespace: "gvfx", token: token.SecretID });
    }
    await waitFor("the node", async () => (await clients.reader.nodes())[0].Status === "ready");
    node = (await clients.reader.nodes())[0].Name;
  });
  afterEach(async () => expect(await agent.call("GET", "jobs")).toEqual([]));
  afterAll(() => agent.stop());

  function pull(task: object, options = {}) {
    const job = buildReleaseImagePullJob(environment, `${count++}`, [{ role: "rlService", image: "unused" }]);
    const Tasks = [{ Name: "pull", Driver: "raw_exec", ...task }];
    const TaskGroups = [{ Name: job.TaskGroups[0].Name, RestartPolicy: { Attempts: 0, Mode: "fail" }, Tasks }];
    const local = { ...job, Region: "global", Datacenters: ["*"], TaskGroups } as never;
    return pullImages(clients.deployer, local, { nodes: [node], report: () => undefined, ...options });
  }
  const sleep = (seconds: number) => ({ Config: { command: "/bin/sleep", args: [`${seconds}`] } });

  test("waits for every available node, reports its progress, and warns about a node that is down", async () => {
    const lines: string[] = [];
    const warnings = await pull(sleep(2), { nodes: [node, "lost"], report: (line: string) => lines.push(line) });
    expect(warnings).toEqual([expect.stringMatching(/^lost is down/)]);
    expect([lines[0], lines.at(-1)]).toEqual([
      expect.stringContaining(`0 of 1 pulled; rl-service on ${node}`),
      "1 of 1 pulled",
    ]);
  });

  test("fails with the node's name and the driver's error if an image cannot be pulled", async () => {
    const cause = expect.stringMatching(`rl-service on ${node}: Driver Failure.*/no/such/image`);
    await expect(pull({ Config: { command: "/no/such/image" } })).rejects.toThrow(problem("pull-failed", { cause }));
  });

  test("fails if a node has too little memory to place the job", async () => {
    await expect(pull({ ...sleep(0), Resources: { MemoryMB: 100_000_000 } })).rejects.toThrow(problem("pull-failed"));
  });

  test("is removed from Nomad if the pull is interrupted", async () => {
    await expect(pull(sleep(60), { signal: AbortSignal.timeout(1_000) })).rejects.toThrow("aborted");
  });
});
