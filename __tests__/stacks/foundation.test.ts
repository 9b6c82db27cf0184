import { inspectStacks } from "../../testing";
import { environment } from "../jobs/support/example-environment";
import { synthesizeStacks } from "./support/synthesized";

const stack = synthesizeStacks(environment).foundation;

/** Returns the configuration files that a node receives, as one line. */
function configurationOf(node: string): string {
  const [, bundle] = Object.entries(stack.locals!).find(([name]) => name.startsWith(`nodes_bundle-${node}_`))!;
  return String(bundle).replace(/\s+/g, " ");
}

test("the witness node runs no Nomad client, so even a job without the node.class != witness constraint cannot run there", () => {
  expect(configurationOf("witness")).toContain('"client": { "enabled": false }');
});

test.each(["server-1", "server-2", "witness"])("%s is one of three Nomad servers, with ACLs and TLS", (node) => {
  expect(configurationOf(node)).toContain('"bootstrap_expect": 3');
  expect(configurationOf(node)).toContain('"acl": { "enabled": true }');
  expect(configurationOf(node)).toContain('"tls": { "http": true, "rpc": true');
});

test("the witness node's public firewall admits only Tailscale traffic", () => {
  expect(Object.values(stack.resource!.vultr_firewall_rule)).toMatchObject([
    { ip_type: "v4", protocol: "udp", port: "41641" },
    { ip_type: "v6", protocol: "udp", port: "41641" },
  ]);
});

test("the stack matches its snapshot", () => {
  expect(inspectStacks({ stack }).stacks.stack).toMatchSnapshot();
});
