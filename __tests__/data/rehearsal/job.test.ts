import { backupRehearsalJob } from "../../../constructs/jobs/backup-rehearsal";
import { notOnNode } from "../../../constructs/nomad/placement";
import { renderJob } from "../../../constructs/nomad/render";
import { environment, pinned } from "../../jobs/support/example-environment";

const job = backupRehearsalJob(environment, pinned);

test("the restore rehearsal job never runs on the data node, and runs one task at a time with CPU and memory limits", () => {
  expect(job.group.constraints).toContainEqual(notOnNode(environment.dataPlane.node));
  expect(job.group.tasks.map(({ hook }) => hook)).toEqual(["prestart", undefined, "prestart", "poststop"]);
  expect(renderJob(job).TaskGroups[0].Tasks.slice(0, 3)).toMatchObject(
    [500, 500, 250].map((CPU) => ({ Config: { cpu_hard_limit: true }, Resources: { CPU, MemoryMaxMB: 1024 } })),
  );
});

test("the rehearsal job deletes the restored data in a poststop task, so it is deleted even after a failure", () => {
  expect(job.group.tasks[3]).toMatchObject({
    hook: "poststop",
    entrypoint: ["/bin/rm", "-rf", "/alloc/data/restored"],
  });
});

test("the rehearsal task that starts Postgres on the restored data has no access to secrets or to the backup volume", () => {
  const { mount, vaultRole, callsNomad, templates } = job.group.tasks[1];
  expect([mount, vaultRole, callsNomad]).toEqual([undefined, undefined, undefined]);
  expect(templates!.filter(({ data }) => data.includes("{{"))).toEqual([]);
});
