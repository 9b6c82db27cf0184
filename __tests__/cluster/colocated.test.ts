/** Foundation on machines that already run Consul and Nomad, without Vault. */
import { Testing } from "cdktf";
import { APP_JOB_ID } from "../../constructs/cluster/adopt/app-jobs";
import { nodeBundle } from "../../constructs/cluster/bundle";
import { nomadAgentConfig } from "../../constructs/cluster/nomad-agent";
import { nomadUnit } from "../../constructs/cluster/units";
import { consulJwksUrl } from "../../constructs/consul/jwks";
import { INITIAL_KEY_ROTATION_STATE } from "../../contracts/rotation";
import { parseEnvironment } from "../../environments/parse";
import type { Environment } from "../../environments/schema";
import { renderVersionCheckScript } from "../../constructs/cluster/version-check";
import { findOpenPlaintextRpcChoice } from "../../environments/safeguards";
import { refusePlaintextRpcChoice } from "../../scripts/deploy/adopt/review";
import { FoundationStack } from "../../stacks/foundation";
import { colocated } from "../environments/support/colocated";
import { cluster, existing, one, secretsOf, type Synthesized } from "./support/cluster";

const env = parseEnvironment("colocated", colocated);
const { all, server1, server2 } = cluster(env);
const mixed: Environment = { ...env, consul: { ...env.consul, servers: [server1.address, "100.64.0.21"] } };
const text = Testing.synth(
  new FoundationStack(Testing.app(), "foundation", { environment: env, rotation: INITIAL_KEY_ROTATION_STATE }),
);
const { resource, data } = JSON.parse(text) as Synthesized;

test("in an environment without Vault, the foundation stack has no Vault provider or resource, and Nomad has no vault block", () => {
  expect(Object.keys(resource).filter((type) => type.startsWith("vault"))).toEqual([]);
  expect(text).not.toContain("hashicorp/vault");
  expect(nomadAgentConfig(env, server1, all)).not.toHaveProperty("vault");
});

test("a pre-existing Consul agent gets no configuration file or ACL token, and Nomad's systemd unit does not start it", () => {
  const hasConsulFiles = all.map((node) =>
    nodeBundle(mixed, node, all, secretsOf(node)).some(({ unit }) => unit === "consul"),
  );
  expect(hasConsulFiles).toEqual([false, true, true]);
  expect(Object.values(resource.consul_acl_token).map(({ description }) => description)).toEqual(
    all.map(({ name }) => `Nomad agent on ${name}`),
  );
  expect(nomadUnit(mixed, server1)).not.toMatch(/^Wants=.*consul/m);
  expect(nomadUnit(mixed, server2)).toMatch(/^Wants=.*consul/m);
});

test("Consul servers that run on the Nomad nodes fetch Nomad's JWKS through loopback, without Consul DNS", () => {
  expect(one(resource, "consul_acl_auth_method", "consul-workloads").config_json).toContain("https://127.0.0.1:4646/");
  expect(nomadUnit(env, server1)).not.toContain("/etc/hosts");
  expect(nomadUnit(mixed, server1)).toContain(`127.0.0.1 ${new URL(consulJwksUrl(mixed)).hostname} `);
  expect(nomadUnit(mixed, server2)).not.toContain("/etc/hosts");
});

test("on an adopted Nomad client, the platform does not override the plugins, node class, network interface or driver allowlist", () => {
  const config = nomadAgentConfig(env, server1, all);
  for (const path of ["plugin", "client.node_class", "client.network_interface"])
    expect(config).not.toHaveProperty(path);
  expect(config).not.toHaveProperty(["client", "options", "driver.allowlist"]);
  expect(config).toHaveProperty("client.meta.gvfx_role", "app");
});

test("an adopted Nomad cluster accepts RPC without TLS only while it has other clients, and TLS is declined", () => {
  expect(nomadAgentConfig(env, server1, all).tls).toMatchObject({
    rpc_upgrade_mode: true,
    verify_server_hostname: false,
  });
  const alone: Environment = { ...env, nomad: { ...env.nomad, adopt: { clients: [] } } };
  expect(nomadAgentConfig(alone, server1, all).tls).toEqual(nomadAgentConfig(existing(), server1, all).tls);
  const undecided: Environment = { ...env, declined: undefined };
  expect(nomadAgentConfig(undecided, server1, all).tls).toEqual(nomadAgentConfig(existing(), server1, all).tls);
});

test("with other clients and no choice, the file loads, but gvfx and Terraform refuse to change a node", () => {
  const undecided = parseEnvironment("production", { ...colocated, declined: undefined });
  const refusal = /100\.64\.0\.14[^]*Fix: drain and stop them.*declined\.nomadRpcTls/;
  expect(() => refusePlaintextRpcChoice(findOpenPlaintextRpcChoice(undecided))).toThrow(refusal);
  expect(renderVersionCheckScript(undecided, "server-1").match(/^fail .*/m)?.[0]).toMatch(refusal);
  expect([findOpenPlaintextRpcChoice(env), renderVersionCheckScript(env, "server-1")]).toEqual([
    undefined,
    expect.not.stringMatching(refusal),
  ]);
});

test("during adoption, no server starts the new Nomad agent before all three have backed up their old files", () => {
  for (const { name } of all)
    expect(one(resource, "terraform_data", `nodes_start-${name}`).depends_on).toEqual(
      ["nodes_prepare-", "ownership_"].flatMap((step) => all.map((node) => expect.stringContaining(step + node.name))),
    );
});

test("a Terraform postcondition fails the plan if the app's jobs have allocations in another Nomad namespace", () => {
  expect(one(data, "nomad_allocations", "foreign-app")).toMatchObject({
    namespace: "*",
    filter: expect.stringContaining(`Namespace != "gvfx" and JobID matches "${APP_JOB_ID}"`),
    lifecycle: { postcondition: [{ condition: "${length(self.allocations) == 0}" }] },
  });
});
