import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { JOBS, listDeployedJobNames } from "../../contracts/services";
import { environment, everything, pinned, withoutVault } from "./support/example-environment";

test.each([
  ["Vault", everything],
  ["Nomad Variables", withoutVault],
])(
  "with secrets in %s, no poststop task uses its workload identity, which Nomad rejects once the allocation has failed",
  (_, env) => {
    const tasks = Object.values(JOB_BUILDERS).flatMap((build) => build(env, pinned).group.tasks);
    const uses = tasks
      .filter(({ hook }) => hook === "poststop")
      .map((task) => task.callsNomad ?? task.vaultRole ?? task.readsConsul ?? task.templates);
    expect(new Set(uses)).toEqual(new Set([undefined]));
  },
);

test("market data is trimmed only if the environment sets its retention", () => {
  expect([environment, everything].map((env) => listDeployedJobNames(env).includes(JOBS.trim))).toEqual([false, true]);
});
