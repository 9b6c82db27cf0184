/** A deploy's watcher and `gvfx why` against a real Nomad, with the tokens of the platform's roles. */
import { deployerRules, nomadPolicyText, operatorRules, readerRules } from "../../../constructs/access/nomad-rules";
import { followDeployments } from "../../../scripts/deploy/deployment-progress";
import { explainFailedDeploymentCommand } from "../../../scripts/deploy/why/command";
import { connect } from "../../../scripts/systems/connect";
import { NomadApi } from "../../../scripts/systems/nomad/api";
import { parsed } from "../../command/support/parsed";
import { NomadAgent, waitFor } from "../../jobs/support/nomad-agent";
import { withoutVault } from "../../jobs/support/example-environment";
import { missingProgram } from "../../keys/secrets/support/dev-servers";
import { describeUnless } from "../../systems/terraform/support/terraform";

const SECRET = "hunter2-of-the-exchange";
const RULES = {
  deployer: deployerRules("gvfx"),
  reader: readerRules("gvfx"),
  operator: operatorRules("gvfx", ["secrets/*"]),
  "logs-only": operatorRules("gvfx"),
};
const script = (text: string) => ({ Config: { command: "/bin/sh", args: ["-c", text] } });
const JOBS = {
  "gvfx-api": { task: script(`echo 'the exchange rejects ${SECRET}' >&2; exit 3`) },
  "gvfx-frontend": { task: { Config: { command: "/no/such/program" } } },
  "gvfx-rl-service": { task: { Resources: { MemoryMB: 100_000_000 } } },
  "gvfx-gateway": { Type: "system", Constraints: [{ LTarget: "${node.class}", Operand: "=", RTarget: "none" }] },
  "gvfx-worker": {},
};

describeUnless(missingProgram("nomad"), "jobs that cannot run", () => {
  const agent = new NomadAgent("gvfx");
  const tokens: Record<string, string> = {};
  const warnings: string[] = [];
  const env = () => ({ ...withoutVault, nodes: [], nomad: { ...withoutVault.nomad, address: agent.address } });
  const variables = (role: string) => ({
    NOMAD_TOKEN: tokens[role],
    NOMAD_CACERT: __filename,
  });

  function submit(ID: string, { task, ...job }: { task?: object; Type?: string }) {
    const RestartPolicy = { Attempts: 2, Interval: 600e9, Delay: 1e9, Mode: "delay" };
    const Tasks = [{ Name: "main", Driver: "raw_exec", ...script("exec sleep 600"), ...task }];
    return agent.call("POST", "jobs", { Job: { ID, ...job, TaskGroups: [{ Name: "main", RestartPolicy, Tasks }] } });
  }
  async function why(role: string, job: string) {
    const lines: string[] = [];
    const write = (text: string) => void lines.push(text);
    await parsed(explainFailedDeploymentCommand(env, { variables: variables(role), write }), [job], write);
    const status = process.exitCode;
    process.exitCode = undefined;
    return { status, output: lines.join("\n") };
  }

  beforeAll(async () => {
    await agent.start();
    await waitFor(
      "the node",
      async () => (await agent.call<{ Status: string }[]>("GET", "nodes"))[0].Status === "ready",
    );
    for (const [Name, rules] of Object.entries(RULES)) {
      await agent.call("POST", `acl/policy/${Name}`, { Name, Rules: nomadPolicyText(rules) });
      const token = await agent.call<{ SecretID: string }>("POST", "acl/token", { Type: "client", Policies: [Name] });
      tokens[Name] = token.SecretID;
    }
    await agent.call("PUT", "var/secrets/app/trading", { Items: { BINGX_API_KEY: SECRET } });
    const nomad = new NomadApi({ addresses: [agent.address], namespace: "gvfx", token: tokens.deployer });
    const output = { say: () => undefined, warn: (text: string) => void warnings.push(text) };
    const watcher = followDeployments(nomad, connect(env(), variables("operator")), Object.keys(JOBS), output);
    for (const [id, job] of Object.entries(JOBS)) await submit(id, job);
    await waitFor("four warnings", () => warnings.length >= 4).finally(watcher.stop);
  });
  afterAll(() => agent.stop());

  test.each([
    ["gvfx-api", /task main crashes[^]*Exit Code: 3[^]*\| the exchange rejects \(secret\)\n/],
    ["gvfx-frontend", /task main cannot start[^]*\/no\/such\/program/],
    ["gvfx-rl-service", /cannot be placed: memory exhausted on 1 node\n +Fix: free what/],
    ["gvfx-gateway", /cannot be placed: "\$\{node.class\} = none" excludes 1 node\n +Fix: restore the node/],
  ])("both the deploy's warning and gvfx why report why the job %s cannot run", async (job, cause) => {
    expect(warnings.filter((text) => text.startsWith(job))).toEqual([expect.stringMatching(cause)]);
    expect(await why("operator", job)).toEqual({ status: 1, output: expect.stringMatching(cause) });
  });

  test.each(["reader", "logs-only"])(
    "with the %s token, which cannot read the secrets to redact them, gvfx why shows the exit code but no log lines",
    async (role) => {
      const { status, output } = await why(role, "gvfx-api");
      expect([status, output]).toEqual([1, expect.stringMatching(/Exit Code: 3[^]*output is not shown/)]);
      expect(output).not.toContain(SECRET);
    },
  );

  test("a healthy job is not reported", async () => {
    expect(warnings.join()).not.toContain("gvfx-worker");
    expect(await why("reader", "gvfx-worker")).toMatchObject({ status: 0 });
  });

  test.each(["gvfx-api", "gvfx-rl-service"])("%s is no longer reported once a corrected version runs", async (job) => {
    await submit(job, {});
    await waitFor("the new version", async () => {
      const allocations = await agent.call<{ JobVersion: number; ClientStatus: string }[]>(
        "GET",
        `job/${job}/allocations`,
      );
      return allocations.some(({ JobVersion, ClientStatus }) => JobVersion === 1 && ClientStatus === "running");
    });
    expect(await why("reader", job)).toMatchObject({ status: 0 });
  });
});
