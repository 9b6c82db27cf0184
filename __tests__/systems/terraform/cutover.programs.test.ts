/**
 * Tests the cutover stack against a real Consul: evidence opens its gates, and keys changed at run time are left alone.
 */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { createServer, type AddressInfo } from "node:net";
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { edited } from "../../environments/support/edit";
import { pinned } from "../../jobs/support/example-environment";
import { synthesizeStacks } from "../../stacks/support/synthesized";
import { describeUnless, hasTerraform, TerraformFolder } from "./support/terraform";
import { waitUntil } from "../../support/wait";

const has = (program: string) => spawnSync(program, ["version"], { stdio: "ignore" }).status === 0;
const folder = new TerraformFolder();

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await new Promise((resolve) => server.once("listening", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** Writes the stack's switches and evidence, without the resources that need Nomad or another stack's state. */
function write(consul: string, edits: Readonly<Record<string, unknown>>): void {
  const { cutover } = synthesizeStacks(
    parseEnvironment("planted", edited(production, { protect: false, "consul.address": consul, ...edits })),
    pinned,
  );
  const kept = new Set(["consul_keys", "terraform_data"]);
  const provider = { consul: cutover.provider!.consul, nomad: [{ address: "http://127.0.0.1:1" }] };
  const guardian = { nomad_job: cutover.resource!.nomad_job };
  const resource = {
    ...Object.fromEntries(Object.entries(cutover.resource!).filter(([type]) => kept.has(type))),
    ...("cutover.guardianMode" in edits ? guardian : {}),
  };
  folder.write("cdk.tf.json", {
    terraform: { required_providers: cutover.terraform!.required_providers },
    provider,
    resource,
    data: { consul_keys: cutover.data!.consul_keys },
  });
}

const ready = !hasTerraform ? "terraform is not on PATH" : !has("consul") ? "consul is not on PATH" : undefined;
if (!ready) write("http://127.0.0.1:1", {});
const skipped =
  ready ??
  (spawnSync("terraform", [`-chdir=${folder.path}`, "init", "-input=false"], { stdio: "ignore", timeout: 30_000 })
    .status === 0
    ? undefined
    : "terraform finds no providers");

describeUnless(skipped, "cutover", () => {
  let agent: ChildProcess;
  let address: string;
  const put = async (key: string, value: string) =>
    expect((await fetch(`${address}/v1/kv/${key}`, { method: "PUT", body: value })).ok).toBe(true);
  const get = async (key: string) => (await fetch(`${address}/v1/kv/${key}?raw`)).text();

  beforeAll(async () => {
    const ports = await Promise.all(Array.from({ length: 4 }, freePort));
    agent = spawn(
      "consul",
      [
        "agent",
        "-dev",
        "-bind=127.0.0.1",
        `-http-port=${ports[0]}`,
        "-dns-port=-1",
        "-grpc-port=-1",
        "-grpc-tls-port=-1",
        `-serf-lan-port=${ports[1]}`,
        `-serf-wan-port=${ports[2]}`,
        `-server-port=${ports[3]}`,
        "-datacenter=dc1",
      ],
      { stdio: "ignore" },
    );
    address = `http://127.0.0.1:${ports[0]}`;
    const hasLeader = async () => (await (await fetch(`${address}/v1/status/leader`)).text()).length > 2;
    await waitUntil(hasLeader, "Consul has a leader", { ms: 20_000, everyMs: 200, retryErrors: true });
  });
  afterAll(() => {
    agent.kill();
    folder.remove();
  });

  test("the first deploy sets the worker owner and traffic keys in Consul to legacy, and later deploys do not revert changes to them", async () => {
    write(address, {});
    expect((await folder.run("apply", "-input=false", "-auto-approve")).status).toBe(0);
    expect(await Promise.all(["worker-owner", "traffic", "sections"].map((key) => get(`gvfx/${key}`)))).toEqual([
      "legacy",
      "legacy",
      "closed",
    ]);
    await put("gvfx/worker-owner", "nomad");
    expect(await folder.run("plan", "-input=false", "-detailed-exitcode")).toMatchObject({ status: 0 });
    expect((await folder.run("apply", "-input=false", "-auto-approve")).status).toBe(0);
    expect(await get("gvfx/worker-owner")).toBe("nomad");
  });

  test("a deploy after the Terraform state is lost leaves the existing Consul keys unchanged", async () => {
    folder.discardState();
    expect((await folder.run("apply", "-input=false", "-auto-approve")).status).toBe(0);
    expect(await get("gvfx/worker-owner")).toBe("nomad");
  });

  test.each([
    ["retiring legacy", { "legacy.retired": true }, "watch", /legacy\.retired[\s\S]*"watch"/],
    ["letting the guardian act", { "cutover.guardianMode": "act" }, "data-move", /guardian[\s\S]*"data-move"/],
  ] as const)(
    "the Terraform plan for %s fails until the required check's verdict in Consul is 'pass'",
    async (_name, edits, gate, refusal) => {
      write(address, edits);
      for (const verdict of [undefined, "fail", "inconclusive"]) {
        if (verdict) await put(`gvfx/evidence/${gate}`, verdict);
        const plan = await folder.run("plan", "-input=false");
        expect(plan.status).toBe(1);
        expect(plan.output).toMatch(refusal);
      }
      await put(`gvfx/evidence/${gate}`, "pass");
      expect(await folder.run("plan", "-input=false")).toMatchObject({ status: 0 });
    },
  );

  test("terraform destroy deletes the cutover's Consul keys in an unprotected environment", async () => {
    write(address, {});
    expect((await folder.run("destroy", "-input=false", "-auto-approve")).status).toBe(0);
    expect((await fetch(`${address}/v1/kv/gvfx/traffic`)).status).toBe(404);
  });
});
