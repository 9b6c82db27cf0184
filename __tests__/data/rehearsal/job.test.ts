import { backupRehearsalJob } from "../../../constructs/jobs/backup-rehearsal";
import { notOnNode } from "../../../constructs/nomad/placement";
import { renderJob } from "../../../constructs/nomad/render";
import { environment, pinned } from "../../jobs/worked-example";

const job = backupRehearsalJob(environment, pinned);

test("a rehearsal stays off the data node, and runs one throttled task at a time", () => {
  expect(job.group.constraints).toContainEqual(notOnNode(environment.dataPlane.node));
  expect(job.group.tasks.map(({ hook }) => hook)).toEqual(["prestart", undefined, "poststop"]);
  for (const task of renderJob(job).TaskGroups[0].Tasks)
    expect(task).toMatchObject({ Config: { cpu_hard_limit: true }, Resources: { CPU: 500, MemoryMaxMB: 1024 } });
});

test("the task that runs restored data has neither secrets nor the backup volume", () => {
  const { mount, vaultRole, callsNomad, templates } = job.group.tasks[1];
  expect([mount, vaultRole, callsNomad]).toEqual([undefined, undefined, undefined]);
  expect(templates!.filter(({ data }) => data.includes("{{"))).toEqual([]);
});
