/** `mergeLocals`, called as a stack of an earlier release calls it. */
import { MERGE, mergeLocals } from "../../constructs/tailnet/merge";
import { describeUnless, hasTerraform, TerraformFolder } from "../systems/terraform/support/terraform";
import { plannedOutputs } from "./support/stack";

describeUnless(hasTerraform ? undefined : "terraform is not on PATH", "mergeLocals, evaluated by Terraform", () => {
  test("replaces the grants to the platform's tags, keeps other grants, and lists those that give access to a platform node", async () => {
    const current = { src: ["group:users"], dst: ["tag:own"], ip: ["tcp:443"] };
    const outdated = { ...current, ip: ["tcp:80"] };
    const unrelated = { src: ["*"], dst: ["tag:nas"], ip: ["*"] };
    const wide = { src: ["*"], dst: ["100.64.0.0/24"], ip: ["tcp:8080"] };
    const locals = mergeLocals({
      json: "var.live",
      hujson: "var.live",
      policy: { tagOwners: { "tag:own": [] }, groups: {}, grants: [current], tests: [] },
      ownedTags: ["tag:own"],
      peerTags: [],
      nodeAddresses: ["100.64.0.11"],
    });
    expect(Object.keys(locals).sort()).toEqual(Object.keys(MERGE).sort());
    const folder = new TerraformFolder();
    try {
      folder.write("main.tf.json", {
        variable: { live: { default: JSON.stringify({ grants: [outdated, unrelated, wide] }) } },
        locals: Object.fromEntries(
          Object.entries(MERGE).map(([key, name]) => [name, locals[key as keyof typeof MERGE]]),
        ),
        output: {
          grants: { value: `\${jsondecode(local.${MERGE.policy}).grants}` },
          wide: { value: `\${[for text in local.${MERGE.wideRules} : jsondecode(text)]}` },
        },
      });
      expect(await plannedOutputs(folder)).toEqual({ grants: [unrelated, wide, current], wide: [wide] });
    } finally {
      folder.remove();
    }
  });
});
