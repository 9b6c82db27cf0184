/** The drill's jobs, derived from the deployed worker job. */
import { workerJob } from "../../constructs/jobs/worker";
import { renderJobJson } from "../../constructs/nomad/render";
import { loadEnvironment } from "../../environments/load";
import { findBackendEnvVariableErrors } from "../../lab/doubles/backend/settings";
import {
  hasFakeWallClock,
  hasDrillChanges,
  isJobStoppedOrHasDrillEnvVars,
  withoutDrillChanges,
  buildLeaselessWorkerJob,
  withWorkerCount,
  withCrashingWorker,
  withFakeWallClock,
  withDrillVersionInJobMeta,
} from "../../lab/drills/job-variants";
import type { RegisteredJob } from "../../scripts/systems/nomad/operator";
import { environment, unpinned } from "../jobs/support/example-environment";

const env = loadEnvironment("lab");
const worker = JSON.parse(renderJobJson(workerJob(environment, unpinned))) as RegisteredJob;
const plain = buildLeaselessWorkerJob(worker, env, "server-2");
const [group] = plain.TaskGroups;
const [task] = group.Tasks;

describe("the drill's plain (lease-free) comparison worker job", () => {
  test("has no lease, disconnect block or scaling limits, reschedules without limit, and otherwise uses Nomad's defaults", () => {
    expect(JSON.stringify(plain)).not.toMatch(
      /worker-lease|Disconnect|Scaling|RestartPolicy|Update|Migrate|ShutdownDelay|Vault|Template/,
    );
    expect(group).toMatchObject({ Count: 1, ReschedulePolicy: { Unlimited: true } });
    expect(task.Config).toMatchObject({
      command: "bun",
      args: ["run", "src/jobs/worker.ts"],
      init: true,
      image: worker.TaskGroups[0].Tasks[0].Config.image,
    });
  });

  test("prefers the leased worker's node, so one fault hits both", () =>
    expect(plain.Affinities).toEqual([
      { LTarget: "${node.unique.name}", RTarget: "server-2", Operand: "=", Weight: 100 },
    ]));

  test("has valid worker environment variables, connects to the lab's exchange, and has its data writes disabled", () => {
    expect(findBackendEnvVariableErrors("worker", { ...task.Env })).toEqual([]);
    expect(task.Env).toMatchObject({
      LAB_SINK: "none",
      BINGX_WS_ENABLED: "true",
      BINGX_WS_URL: "ws://100.127.0.51:8080/ws",
      BINGX_BASE_URL: "http://100.127.0.51:8080",
    });
    expect(task.Env).not.toHaveProperty("METRICS_PORT");
  });
});

describe("the drill's changes to the worker job", () => {
  test("are all detected and reverted, and the rest of the job stays unchanged", () => {
    for (const change of [
      (job: RegisteredJob) => withDrillVersionInJobMeta(job, "1"),
      withFakeWallClock,
      withCrashingWorker,
      (job: RegisteredJob) => withCrashingWorker(withFakeWallClock(withDrillVersionInJobMeta(job, "2"))),
    ]) {
      const changed = change(worker);
      expect(changed).not.toEqual(worker);
      expect([hasDrillChanges(changed), hasDrillChanges(worker)]).toEqual([true, false]);
      expect(withoutDrillChanges(changed)).toEqual(withoutDrillChanges(worker));
    }
    expect(withoutDrillChanges(worker).Meta).toEqual(worker.Meta);
    expect(withoutDrillChanges(worker).TaskGroups[0].Tasks[0].Env).toEqual(worker.TaskGroups[0].Tasks[0].Env ?? {});
  });

  test("the job needs resetting between drill cases if the drill added environment variables, but not if it only changed the job's meta", () => {
    expect([
      isJobStoppedOrHasDrillEnvVars(withDrillVersionInJobMeta(worker, "1")),
      isJobStoppedOrHasDrillEnvVars(withCrashingWorker(worker)),
      isJobStoppedOrHasDrillEnvVars(withFakeWallClock(worker)),
    ]).toEqual([false, true, true]);
    expect([
      hasFakeWallClock(worker),
      hasFakeWallClock(withFakeWallClock(worker)),
      hasFakeWallClock(withFakeWallClock(plain)),
    ]).toEqual([false, true, true]);
  });

  test("the fake wall clock leaves the worker's monotonic clock untouched", () =>
    expect(withFakeWallClock(worker).TaskGroups[0].Tasks[0].Env).toMatchObject({ DONT_FAKE_MONOTONIC: "1" }));

  test("withWorkerCount sets the task group's count", () =>
    expect(withWorkerCount(worker, 2).TaskGroups.map(({ Count }) => Count)).toEqual([2]));
});
