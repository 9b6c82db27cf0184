import { isWarning } from "../../../scripts/health/doctor/check";
import { memoryCheck, checkMemorySufficient } from "../../../scripts/health/doctor/checks/memory";
import type { DoctorContext } from "../../../scripts/health/doctor/context";
import { planAppMemoryLimits } from "../../../scripts/systems/app/memory-limits";
import { formatJsonReport, formatTextReport } from "../../../scripts/health/doctor/report";
import { expectTranscript } from "../../command/support/transcript";
import { doubledEnvironment } from "./doubles/environment";
import { env, facts } from "./doubles/facts";

const raised = doubledEnvironment();

test.each([
  ["full limits on large nodes", raised, [64_000, 64_000], false, []],
  ["full limits at the documented sizes", raised, [49 * 1_024, 43 * 1_024], false, []],
  ["full limits just below those sizes", raised, [48 * 1_024, 42 * 1_024], true, ["server-1", "server-2"]],
  ["default limits on large nodes", env, [64_000, 64_000], true, []],
  ["default limits and a small node", env, [64_000, 16_000], true, ["server-2"]],
])(
  "the memory check warns only about default limits or undersized nodes: %s",
  (_title, environment, totals, warns, small) => {
    const outcome = checkMemorySufficient(environment, totals);
    expect([outcome.verdict, isWarning(outcome)]).toEqual(["pass", warns]);
    expect(planAppMemoryLimits(environment, totals).smallNodes.map(({ name }) => name)).toEqual(small);
  },
);

test("a warning about low memory limits is printed with its fix, and doctor's overall verdict is still pass", () => {
  const results = [{ check: memoryCheck(env), outcome: checkMemorySufficient(env, [32_000, 64_000]) }];
  expect(JSON.parse(formatJsonReport(env.name, results, []))).toMatchObject({
    verdict: "pass",
    checks: [{ id: "app.memory", verdict: "pass", warning: true }],
  });
  expectTranscript(
    "doctor",
    [],
    { written: formatTextReport(env.name, results, []), status: 0 },
    [],
    "low memory limits",
  );
});

test("the memory check is inconclusive if a node's memory size cannot be read", async () => {
  const context: Pick<DoctorContext, "facts"> = { facts: async () => facts({ memoryMib: undefined }) };
  expect(await memoryCheck(env).run(context as DoctorContext)).toMatchObject({ verdict: "inconclusive" });
});
