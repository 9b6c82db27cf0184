import { selectMonitoredJobs } from "../../../constructs/jobs/guardian-storage";
import { listJobRecords } from "../../../contracts/services";
import { jobOf, synthesizeWith } from "../../guardrails/support/extended";
import { SERVICES, withServices } from "./support/environment";

const reports = { Volumes: { reports: { Name: "reports", Type: "host", Source: "reports" } } };
const policies = (stacks: ReturnType<typeof synthesizeWith>, allowing: string): string[] =>
  Object.values(stacks.foundation.resource!.nomad_acl_policy)
    .filter(({ rules_hcl }) => String(rules_hcl).includes(`host_volume "${allowing}"`))
    .map(({ name }) => String(name))
    .sort();

test("a service's volume is declared by the nodes, allowed by the policies, and backed up through a read-only mount", () => {
  const stacks = synthesizeWith({ services: SERVICES });
  for (const volume of ["gvfx-svc-redis", "gvfx-svc-cache", "gvfx-services"])
    expect(policies(stacks, volume)).toEqual(["gvfx-deployer", "gvfx-ledger-guardian", "gvfx-operator"]);
  const bundles = Object.values(stacks.foundation.locals!).filter((text) => String(text).includes('"host_volume"'));
  expect(bundles).toEqual(Array(2).fill(expect.stringContaining('"/srv/gvfx/gvfx-services/gvfx-svc-redis"')));
  const [restic] = jobOf(stacks["data-plane"], "gvfx-volume-backup").TaskGroups[0].Tasks;
  expect(restic).toMatchObject({ Env: { SERVICES: "redis notes" }, VolumeMounts: [{ ReadOnly: true }] });
  expect(selectMonitoredJobs(listJobRecords(withServices()))).toHaveProperty("gvfx-volume-backup");
});

test("without a volume to back up, the data plane is unchanged", () => {
  expect(synthesizeWith({ services: { cache: SERVICES.cache } })["data-plane"]).toEqual(
    synthesizeWith({})["data-plane"],
  );
});

test("synth refuses a patched job whose volume no node declares, and a waiver lets the deployer mount it", () => {
  const patches = { "gvfx-frontend": { group: reports } };
  expect(() => synthesizeWith({ patches })).toThrow(/\[provided-volumes] gvfx-frontend: .*"reports"/);
  const waivers = [{ rule: "provided-volumes", job: "gvfx-frontend", reason: "the adopted nodes declare it" }];
  expect(policies(synthesizeWith({ patches, waivers }), "*")).toContain("gvfx-deployer");
});
