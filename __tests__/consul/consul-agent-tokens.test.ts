import { ConsulProvider } from "@cdktf/provider-consul/lib/provider";
import { Testing, TerraformStack } from "cdktf";
import { ConsulAgentTokens } from "../../constructs/consul/consul-agent-tokens";
import { LegacyLease } from "../../constructs/consul/legacy-lease";
import { all, named, production, synthesize } from "../access/support/identities";
import { labelled, readPolicy } from "../access/support/policy-reader";
import { policiesOf, rights } from "./support/rule-holders";

const { resource, data } = synthesize(production);
const NODES = ["server-1", "server-2", "witness"];
const policy = (name: string) => readPolicy(named(resource, "consul_acl_policy", name).rules as string);

test.each(NODES)(
  "the node %s has Consul tokens for its agent, DNS and Nomad, each with one policy and a data source for its secret ID",
  (node) => {
    for (const holder of ["agent", "dns", "nomad"]) {
      const [id, token] = Object.entries(resource.consul_acl_token).find(([key]) =>
        key.startsWith(`agents_${node}-${holder}-token`),
      )!;
      expect(token.policies).toEqual([expect.stringContaining(`agents_${node}-${holder}-policy`)]);
      named(data, "consul_acl_token_secret_id", `\${consul_acl_token.${id}.accessor_id}`, "accessor_id");
    }
  },
);

test.each(NODES)("the Consul agent on %s has write access only to its own node", (node) => {
  expect(labelled(policy(`${node}-agent`), "node", "policy")).toEqual({ [node]: "write" });
  expect(labelled(policy(`${node}-agent`), "service_prefix", "policy")).toEqual({ "": "read" });
});

test.each(NODES)("the Consul DNS token of the node %s may read nodes and services, and nothing else", (node) => {
  expect(rights({ dns: policiesOf(resource)[`${node}-dns`] })).toEqual([
    { holder: "dns", type: "node_prefix", label: "", access: "read" },
    { holder: "dns", type: "service_prefix", label: "", access: "read" },
  ]);
});

test.each(NODES)(
  "the Consul token of the Nomad agent on %s may read only its own Consul agent, its own node and the app nodes",
  (node) => {
    expect(labelled(policy(`${node}-nomad`), "agent", "policy")).toEqual({ [node]: "read" });
    expect(labelled(policy(`${node}-nomad`), "node", "policy")).toEqual({
      [node]: "read",
      "server-1": "read",
      "server-2": "read",
    });
  },
);

test("the witness's Nomad agent may register only the nomad server and the port guard in Consul, and no job's service", () => {
  const rights = Object.entries(labelled(policy("witness-nomad"), "service", "policy"));
  expect(rights.filter(([, access]) => access !== "read")).toEqual([
    ["gvfx-port-guard", "write"],
    ["nomad", "write"],
  ]);
  expect(Object.keys(labelled(policy("server-1-nomad"), "service", "policy"))).toEqual(
    expect.arrayContaining(["nomad", "nomad-client", "gvfx-api-alloc", "gvfx-worker"]),
  );
});

test("no Consul agent token expires, and none is shared between nodes", () => {
  for (const token of all(resource, "consul_acl_token")) expect(token).not.toHaveProperty("expiration_time");
  const used = all(resource, "consul_acl_token").flatMap((token) => token.policies as string[]);
  expect(new Set(used).size).toBe(used.length);
});

describe("ConsulAgentTokens.tokensFor", () => {
  const stack = new TerraformStack(Testing.app(), "tokens");
  new ConsulProvider(stack, "consul");
  const tokens = new ConsulAgentTokens(stack, "agents", { appNodes: ["server-1"], witness: "witness" });

  test("returns three distinct tokens for a node", () => {
    const { agent, dns, nomad } = tokens.tokensFor("witness");
    expect(new Set([agent, dns, nomad]).size).toBe(3);
  });

  test("refuses an unknown node", () => {
    expect(() => tokens.tokensFor("server-9")).toThrow(
      'there are no Consul tokens for node "server-9": its agents could not register; use one of server-1, witness',
    );
  });
});

describe("the legacy worker's Consul token", () => {
  const lease = (retired: boolean) => {
    const stack = new TerraformStack(Testing.app(), "lease");
    new ConsulProvider(stack, "consul");
    return {
      secretId: new LegacyLease(stack, "legacy-lease", { namespace: "gvfx", leaseNodes: ["server-1"], retired })
        .secretId,
      json: JSON.parse(Testing.synth(stack, true)) as { resource?: object },
    };
  };

  test("the Consul token for the legacy worker's lease is created only until the legacy deployment is retired", () => {
    expect(lease(false).secretId).toBeDefined();
    expect(Object.keys(lease(false).json.resource!)).toEqual(["consul_acl_policy", "consul_acl_token"]);
    expect(lease(true)).toMatchObject({ secretId: undefined });
    expect(lease(true).json.resource).toBeUndefined();
  });
});
