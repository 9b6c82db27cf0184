/**
 * Runs a subset of `gvfx drill singleton`, with the same runner and expectations: only one worker runs under every
 * fault.
 */
import { Duration } from "../../contracts/units";
import { DRILL_CASES } from "../../lab/drills/cases";
import { formatRunOutcome } from "../../lab/drills/drill";
import { openDrillLab, type DrillLabSession } from "../../lab/drills/local-lab";
import { hasRunPassed, type DrillCaseRun } from "../../lab/drills/result";
import { runCase } from "../../lab/drills/run-case";
import { describeUnless } from "../systems/terraform/support/terraform";
import { environment, eventually, gvfxLab, lab, labMissing } from "./support/lab-fixture";

const SMOKE = DRILL_CASES.filter(({ smoke }) => smoke);
/** Timeout for one case: the sum of the bounds for arranging, observing, the fault, healing and recovery. */
const CASE_TAKES = Duration.minutes(8);

const says = (line: string) => process.stderr.write(`${line}\n`);

describeUnless(labMissing(), "the singleton worker", () => {
  let opened: DrillLabSession;
  const runs: DrillCaseRun[] = [];

  beforeAll(async () => {
    await gvfxLab("heal");
    opened = await openDrillLab(environment, lab, { signal: new AbortController().signal, say: says });
  }, 180_000);
  afterAll(async () => {
    await opened?.close();
    // The worker's deployed job is restored, which causes another handover.
    await eventually(120, async () => void (await gvfxLab("status")));
  }, 180_000);

  test.each(SMOKE.map((drillCase) => [drillCase.title, drillCase] as const))(
    "%s",
    async (_title, drillCase) => {
      const began = Date.now();
      const run = await runCase(drillCase, opened.scene, {
        repetition: 1,
        say: (line) => says(`  ${((Date.now() - began) / 1_000).toFixed(1)} s: ${line}`),
        startedAt: new Date().toISOString(),
      });
      runs.push(run);
      says(`${drillCase.id}: ${formatRunOutcome(run)}`);
      expect(run.error).toBeNull();
      expect(run.expectations.filter(({ held }) => !held)).toEqual([]);
      expect(hasRunPassed(run)).toBe(true);
    },
    CASE_TAKES.milliseconds,
  );

  test("in every fault scenario, both workers were active at some point and orders were sent, so no scenario passed vacuously", () => {
    expect(runs.map(({ caseId }) => caseId)).toEqual(SMOKE.map(({ id }) => id));
    for (const { caseId, stretches, duplicates } of runs)
      expect([caseId, new Set(stretches.map(({ policy }) => policy)).size, duplicates.ordersSent > 5]).toEqual([
        caseId,
        2,
        true,
      ]);
  });
});
