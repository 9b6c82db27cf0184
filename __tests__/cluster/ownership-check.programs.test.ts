/**
 * The ownership check under the real Terraform, with real CAs. Its script runs on the node double instead of over SSH,
 * and `terraform_data` resources are doubles of the tailnet policy and of a Consul token.
 */
import { OwnershipCheck } from "../../constructs/cluster/ownership-check";
import { ClusterPki } from "../../constructs/cluster/pki";
import { TerraformData } from "../../constructs/state/terraform-data";
import { INITIAL_KEY_ROTATION_STATE, type KeyRotationState } from "../../contracts/rotation";
import { describeUnless, findMissingProviders, TerraformFolder } from "../systems/terraform/support/terraform";
import { synthesize } from "./support/cluster";
import { NodeDouble } from "./support/node-double";

type Provisioners = { provisioner?: { "remote-exec": { inline: string[] } }[] };

/** Applies the stack, and returns the result and the addresses of the doubles in the state. */
async function apply(folder: TerraformFolder, node: NodeDouble, authority: KeyRotationState, name = "production") {
  const { env } = node.cluster;
  const { text } = synthesize((stack) => {
    const nodes = [node.self];
    const rotation = { ...INITIAL_KEY_ROTATION_STATE, authority };
    const pki = new ClusterPki(stack, "pki", { ...env.nomad, nodes, consulDomain: "consul", rotation, protect: true });
    const policy = new TerraformData(stack, "double-policy");
    const token = new TerraformData(stack, "double-token", { lifecycle: { createBeforeDestroy: true } });
    const bundle = { token: token.id, ca: pki.caCertPem, certificate: pki.certificateOf(node.self).cert };
    new TerraformData(stack, "double-rollout", { triggersReplace: bundle });
    new OwnershipCheck(stack, "ownership", {
      env: { ...env, name },
      nodes,
      caCertPem: pki.establishedCaPem,
      policy: [policy],
    });
    stack.addOverride("output.ca.value", pki.caCertPem);
  });
  const stack = JSON.parse(text);
  delete stack.provider.vultr;
  delete stack.terraform.required_providers.vultr;
  const environment = { PATH: `${node.root}/bin:/usr/bin:/bin`, DOUBLE_STATE: node.stateFolder };
  for (const resource of Object.values<Provisioners>(stack.resource.terraform_data)) {
    const command = resource.provisioner?.[1]["remote-exec"].inline[0].replace(
      /(?<=^|='?)\/(etc|var|opt)\//gm,
      `${node.root}$&`,
    );
    if (command) Object.assign(resource, { provisioner: [{ "local-exec": { command, environment, quiet: true } }] });
  }
  folder.write("main.tf.json", stack);
  await folder.run("init");
  const { status, output } = await folder.run("apply", "-auto-approve");
  return { status, output, doubles: (await folder.run("state", "list")).stdout.match(/double-\w+/g) ?? [] };
}

describeUnless(findMissingProviders("hashicorp/tls", "hashicorp/random"), "the ownership check", () => {
  test("admits its own state through a CA rotation, and stops a fresh state before any change", async () => {
    const [node, own, fresh] = [new NodeDouble(), new TerraformFolder(), new TerraformFolder()];
    const first = INITIAL_KEY_ROTATION_STATE.authority;
    try {
      for (const authority of [
        first,
        { accepted: [1, 2], used: 1 },
        { accepted: [1, 2], used: 2 },
        { accepted: [2], used: 2 },
      ]) {
        expect(await apply(own, node, authority)).toMatchObject({ status: 0 });
        node.deployer = { ca: (await own.outputs()).ca as string };
        await node.settled();
      }
      const refused = (reason: string) => ({ status: 1, output: expect.stringContaining(reason) });
      expect(await apply(fresh, node, first)).toMatchObject({
        ...refused('belongs to another "production"'),
        doubles: [],
      });
      expect(await apply(own, node, { accepted: [2], used: 2 }, "staging")).toMatchObject(refused("renamed"));
      expect(await apply(own, node, { accepted: [2], used: 2 })).toMatchObject({ status: 0 });
    } finally {
      for (const it of [node, own, fresh]) it.remove();
    }
  }, 240_000);
});
