/**
 * Deploys the gateway with the real Terraform and its Nomad provider, to a real Nomad server and two clients. The job
 * keeps its policies, and a raw_exec process is a double of HAProxy's container.
 */
import { spawnSync } from "node:child_process";
import { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { TerraformStack, Testing } from "cdktf";
import { gatewayJob } from "../../constructs/gateway/job";
import { NomadJob } from "../../constructs/nomad/job";
import { renderJob } from "../../constructs/nomad/render";
import { escapeJsonDocument } from "../../contracts/escaping";
import { NomadClient as GuardianClient } from "../../runtime/shared/nomad";
import { findVersionSkew, suggestSkewFix, type VersionSkew } from "../../runtime/shared/version-skew";
import { createCommandHints } from "../../scripts/systems/connect";
import { NomadClient } from "../../scripts/systems/nomad/client";
import { createVersionSkewCheck } from "../../runtime/guardian/version-skew-monitor";
import { PageRecorder } from "../guardian/support/page-recorder";
import { eventually } from "../support/wait";
import {
  describeUnless,
  hasTerraform,
  TerraformFolder,
  type TerraformResult,
} from "../systems/terraform/support/terraform";
import { environment, pinned } from "./support/example-environment";
import { NomadAgent } from "./support/nomad-agent";
import { NomadNode } from "./support/nomad-node";

const { namespace } = environment.nomad;
const SPEC = gatewayJob(environment, pinned);
const TIMEOUT_MS = 240_000;

/** Returns the gateway with a process for its task. Both clients share one address, so it has no ports or services. */
function renderGateway(release: string, command = "/bin/sleep"): object {
  const job = renderJob(SPEC);
  const TaskGroups = job.TaskGroups.map(({ Networks: _ports, Services: _services, Tasks: [task], ...group }) => {
    const { Name, KillSignal, KillTimeout } = task;
    const process = { Driver: "raw_exec", Config: { command, args: ["3600"] }, Env: { RELEASE: release } };
    return { ...group, Tasks: [{ Name, KillSignal, KillTimeout, ...process }] };
  });
  return { ...job, TaskGroups };
}

const terraform = new TerraformFolder();
afterAll(() => terraform.remove());

function installProvider(): boolean {
  const stack = new TerraformStack(Testing.app(), "gateway");
  new NomadProvider(stack, "nomad", { address: "http://127.0.0.1:1" });
  terraform.write("cdk.tf.json", JSON.parse(Testing.synth(stack)));
  const env = { ...process.env, CHECKPOINT_DISABLE: "1" };
  return spawnSync("terraform", [`-chdir=${terraform.path}`, "init", "-input=false"], { env }).status === 0;
}

function findMissingProgram(): string | undefined {
  if (spawnSync("nomad", ["version"]).status !== 0) return "nomad is not on PATH";
  if (!hasTerraform) return "terraform is not on PATH";
  return installProvider() ? undefined : "terraform finds no providers";
}

describeUnless(findMissingProgram(), "the gateway on two nodes", () => {
  let server: NomadAgent;
  let nodes: NomadNode[];
  let token: string;
  let client: NomadClient;

  function deploy(job: object): Promise<TerraformResult> {
    const stack = new TerraformStack(Testing.app(), "gateway");
    new NomadProvider(stack, "nomad", { address: server.address, secretId: token });
    const { resource } = new NomadJob(stack, "gateway", { job: SPEC, preventDestroy: false });
    resource.jobspec = escapeJsonDocument(JSON.stringify(job));
    terraform.write("cdk.tf.json", JSON.parse(Testing.synth(stack)));
    return terraform.run("apply", "-input=false", "-auto-approve");
  }

  /** Returns the version and release of each running allocation. */
  async function listRunning(): Promise<string[]> {
    const running = (await client.allocations()).filter(({ status }) => status === "running");
    const described = running.map(async ({ id, node, version }) => {
      type Allocation = { Job: { TaskGroups: { Tasks: { Env: { RELEASE: string } }[] }[] } };
      const { Job } = await server.call<Allocation>("GET", `allocation/${id}`);
      return `${node} ${version} ${Job.TaskGroups[0].Tasks[0].Env.RELEASE}`;
    });
    return (await Promise.all(described)).sort();
  }
  const waitForBoth = (version: string) =>
    eventually(90, async () => expect(await listRunning()).toEqual([`server-1 ${version}`, `server-2 ${version}`]));
  const readSkew = async (): Promise<VersionSkew[]> => findVersionSkew(await client.rollout(SPEC.id), Date.now());

  /** Runs the last `nomad` command of a fix. */
  function runFix(skew: VersionSkew): void {
    const fix = suggestSkewFix(skew, namespace, createCommandHints(environment));
    const [, ...args] = fix
      .match(/nomad [^,]*/g)!
      .at(-1)!
      .split(" ");
    const env = { PATH: process.env.PATH, NOMAD_ADDR: server.address, NOMAD_TOKEN: token };
    // Without -detach, the command would follow the deployment.
    expect(spawnSync("nomad", args.toSpliced(2, 0, "-detach"), { env, encoding: "utf8" })).toMatchObject({ status: 0 });
  }

  beforeAll(async () => {
    server = new NomadAgent(namespace);
    nodes = ["server-1", "server-2"].map((name) => new NomadNode(name, server));
    await server.start();
    ({ SecretID: token } = await server.call<{ SecretID: string }>("POST", "acl/token", { Type: "management" }));
    client = new NomadClient({ addresses: [server.address], namespace, token });
    // The server is also a client, which must not run the gateway.
    await eventually(60, async () => {
      const [{ ID }] = await server.call<{ ID: string }[]>("GET", "nodes");
      await server.call("POST", `node/${ID}/eligibility`, { Eligibility: "ineligible" });
    });
    await Promise.all(nodes.map((node) => node.start()));
  }, TIMEOUT_MS);

  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.remove()));
    await server.stop();
  });

  test(
    "after a bad version, a corrected deploy exits 0 and updates both nodes",
    async () => {
      expect(await deploy(renderGateway("first"))).toMatchObject({ status: 0 });
      expect(await deploy(renderGateway("bad", "/no/such/program"))).toMatchObject({
        status: 1,
        output: expect.stringMatching(/rolling\s+back\s+to\s+job\s+version\s+0/),
      });
      // The node that the bad version never reached also gets the auto-revert's number.
      await waitForBoth("2 first");
      expect(await readSkew()).toEqual([]);

      let isDeploying = true;
      const corrected = deploy(renderGateway("corrected")).finally(() => (isDeploying = false));
      const [versions, faults] = [new Set<string>(), new Set<string>()];
      await eventually(120, async () => {
        const { job, allocations } = await client.rollout(SPEC.id);
        const running = allocations.filter(({ ClientStatus }) => ClientStatus === "running");
        versions.add(
          running
            .map(({ JobVersion }) => JobVersion)
            .sort()
            .join(" "),
        );
        // Between the registration and its evaluation, nothing is updating the nodes yet.
        if (job.Version === 3 && running.some(({ JobVersion }) => JobVersion === 3))
          for (const { summary } of await readSkew()) faults.add(summary);
        expect(isDeploying).toBe(false);
      });
      expect(await corrected).toMatchObject({ status: 0 });
      expect(await listRunning()).toEqual(["server-1 3 corrected", "server-2 3 corrected"]);
      expect([versions.has("2 3"), [...faults]]).toEqual([true, []]);
      expect(await terraform.run("plan", "-input=false", "-detailed-exitcode")).toMatchObject({ status: 0 });
    },
    TIMEOUT_MS,
  );

  test(
    "a node that a failed deployment left behind is a fault and a page, until the suggested command has run",
    async () => {
      // Without an auto-revert, the failure of this deployment leaves the second node alone.
      const Job = JSON.parse(
        JSON.stringify(renderGateway("partial")).replace('"AutoRevert":true', '"AutoRevert":false'),
      );
      await server.call("POST", "jobs", { Job });
      const { ID, JobVersion } = await eventually(30, async () => {
        const { job, deployment } = await client.rollout(SPEC.id);
        expect(deployment).toMatchObject({ JobVersion: job.Version, Status: "running" });
        return deployment!;
      });
      await server.call("POST", `deployment/fail/${ID}`, { DeploymentID: ID });
      // The fix applies once the current version works. Before that, Nomad's max_parallel allows no further update.
      await eventually(60, async () =>
        expect(await server.call("GET", `deployment/allocations/${ID}`)).toMatchObject([
          { DeploymentStatus: { Healthy: true } },
        ]),
      );
      const skew = await readSkew();
      expect(skew).toMatchObject([{ cause: "failed" }]);

      let ahead = 0;
      const now = (): number => Date.now() + ahead;
      const { pages } = new PageRecorder(now, () => undefined);
      const nomad = new GuardianClient({ address: server.address, token }, namespace);
      const check = createVersionSkewCheck({ ids: [SPEC.id], namespace }, nomad, { now, steadyNow: now }, pages);
      for (; ahead <= 60_000; ahead += 30_000) await check();
      expect(pages.list()).toMatchObject([{ summary: expect.stringContaining(skew[0].summary) }]);

      runFix(skew[0]);
      await waitForBoth(`${JobVersion} partial`);
      await check();
      expect([await readSkew(), pages.list()]).toEqual([[], []]);
    },
    TIMEOUT_MS,
  );
});
