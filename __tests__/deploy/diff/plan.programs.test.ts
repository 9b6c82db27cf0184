/**
 * Tests that the plan fixtures match the real Terraform's output, and that gvfx and Terraform agree on what is a
 * change.
 */
import { writeFileSync } from "node:fs";
import { describeUnless, hasTerraform, TerraformFolder } from "../../systems/terraform/support/terraform";
import { fixtureOf, planOf, PLANS } from "./support/terraform-plans";

/** The plan fields that gvfx reads. Values that vary between runs are normalized. */
const READ = ["format_version", "resource_changes", "output_changes", "checks", "complete", "applyable", "errored"];
const IDS = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

describeUnless(hasTerraform ? undefined : "no terraform", "a plan of the real Terraform", () => {
  test.each(Object.entries(PLANS))(
    "matches the stored plan fixture: %s",
    async (name, { deployed, changed, args = [], status }) => {
      const folder = new TerraformFolder();
      try {
        folder.write("main.tf.json", deployed);
        expect(await folder.run("init")).toMatchObject({ status: 0 });
        expect(await folder.run("apply", "-auto-approve")).toMatchObject({ status: 0 });
        folder.write("main.tf.json", changed);
        expect(await folder.run("plan", "-detailed-exitcode", "-out=it.tfplan", ...args)).toMatchObject({ status });
        const said = JSON.parse(
          (await folder.run("show", "-json", "it.tfplan")).stdout.replace(IDS, "an-id"),
        ) as Record<string, unknown>;
        const read = Object.fromEntries(READ.flatMap((key) => (key in said ? [[key, said[key]]] : [])));
        // A missing fixture is written, like a jest snapshot.
        if (planOf(name) === undefined) writeFileSync(fixtureOf(name), `${JSON.stringify(read, null, 1)}\n`);
        expect(read).toEqual(planOf(name));
      } finally {
        folder.remove();
      }
    },
  );
});
