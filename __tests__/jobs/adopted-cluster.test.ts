/** An adopted cluster has clients that are not the platform's. */
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { renderJob } from "../../constructs/nomad/render";
import { JOB_KEYS } from "../../contracts/services";
import { pinned, withoutVault as adopted } from "./support/example-environment";

const APP_NODES = adopted.nodes.map(({ name }) => name);

test.each(JOB_KEYS)("in an adopted Nomad cluster, the job %s is constrained to the app nodes", (key) => {
  for (const { Constraints } of renderJob(JOB_BUILDERS[key](adopted, pinned)).TaskGroups) {
    const limits = Constraints.filter(({ Operand }) => Operand === "=").filter(
      ({ LTarget, RTarget }) =>
        (LTarget === "${meta.gvfx_role}" && RTarget === "app") ||
        (LTarget === "${node.unique.name}" && APP_NODES.includes(RTarget)),
    );
    expect(limits).not.toEqual([]);
  }
});

test("the guardian expects system jobs and replicas only on the app nodes", () => {
  const [{ Templates }] = renderJob(JOB_BUILDERS.guardian(adopted, pinned)).TaskGroups[0].Tasks;
  const settings = Templates!.find(({ DestPath }) => DestPath === "local/settings.json")!.EmbeddedTmpl;
  expect(JSON.parse(settings)).toMatchObject({ systemJobs: { nodes: APP_NODES }, spread: { nodes: APP_NODES } });
});
