/** Which changes of a trigger's verdict are recorded and alerted. The evaluator's collaborators are doubles. */
import type { AutoRollback } from "../../runtime/guardian/auto-rollback";
import { ROLLBACK_TRIGGER_NAMES, type GuardianConfig, type RollbackTriggerName } from "../../runtime/guardian/config";
import type { CutoverSwitchTracker } from "../../runtime/guardian/switch-tracker";
import { RollbackTriggerEvaluator } from "../../runtime/guardian/trigger-evaluator";
import type { RollbackTriggerSample, TriggerVerdict } from "../../runtime/guardian/verdict";
import { PageRecorder } from "./support/page-recorder";

const RULE = { windowMs: 1_000, threshold: 0, minimumSamples: 1, missingData: "inconclusive" };
const SAMPLES: Record<TriggerVerdict, RollbackTriggerSample[]> = {
  pass: [{ at: 0, error: false }],
  fail: [{ at: 0, error: true }],
  inconclusive: [],
};

const DEFAULTS = {
  name: "apiErrorRatio" as RollbackTriggerName,
  owner: "nomad",
  traffic: "nomad",
  /** Whether an open outage explains the errors. */
  isOutage: false,
  /** Whether the samples since the last data plane outage fail the trigger. */
  isRequired: true,
};
type Situation = Partial<typeof DEFAULTS>;

/** Evaluates one trigger once for each verdict, while the other triggers pass. */
function evaluate(verdicts: readonly TriggerVerdict[], situation: Situation = {}) {
  const { name, owner, traffic, isOutage, isRequired } = { ...DEFAULTS, ...situation };
  const byTrigger = <T>(value: T) =>
    Object.fromEntries(ROLLBACK_TRIGGER_NAMES.map((key) => [key, value])) as Record<RollbackTriggerName, T>;
  const samples = byTrigger(SAMPLES.pass);
  const [log, append, alert] = [jest.fn(), jest.fn(), jest.fn()];
  const { pages } = new PageRecorder(() => 0, alert);
  if (isOutage)
    pages.report("outage", [{ key: "service:convex", severity: "critical", summary: "", delayMs: 1 }], {
      kind: "outage",
    });
  const evaluator = new RollbackTriggerEvaluator(
    { mode: "act", triggers: byTrigger(RULE) } as GuardianConfig,
    { now: () => 0, steadyNow: () => 0, log },
    samples,
    {
      last: { owner: { value: owner }, traffic: { value: traffic } },
      currentValues: () => ({}),
    } as CutoverSwitchTracker,
    {
      isRollbackRequired: (_, given) => isRequired && given === samples[name],
      formatAdvice: () => "ADVICE",
    } as AutoRollback,
    { append },
    pages,
  );
  for (const verdict of verdicts) {
    samples[name] = SAMPLES[verdict];
    evaluator.evaluate();
  }
  const alerts = alert.mock.calls.map(
    ([{ severity, summary }]) => severity + (/ADVICE/.test(summary) ? " with advice" : ""),
  );
  return { pages, evaluator, log, append, alert, alerts };
}

const ADVISED = "critical with advice";

test.each<[TriggerVerdict[], Situation, alerts: string[], openPage: string[]]>([
  [["inconclusive", "inconclusive", "pass", "pass"], {}, [], []],
  [["inconclusive"], {}, [], []],
  [["fail", "fail"], {}, [ADVISED], ["critical"]],
  [["inconclusive", "fail", "pass"], {}, [ADVISED, "info"], []],
  [["pass", "inconclusive", "inconclusive"], {}, ["warning"], ["warning"]],
  // Too few samples resolve nothing.
  [["pass", "fail", "inconclusive"], {}, [ADVISED], ["critical"]],
  [["pass", "inconclusive", "fail"], {}, ["warning", ADVISED], ["critical"]],
  [["pass", "fail"], { owner: "legacy" }, ["critical"], ["critical"]],
  // Nomad's services are not probed while traffic goes to legacy, but the ingestion is still read.
  [["pass", "inconclusive"], { traffic: "legacy" }, [], []],
  [["pass", "fail"], { traffic: "legacy" }, [ADVISED], ["critical"]],
  [["pass", "inconclusive"], { traffic: "legacy", name: "duplicateIngestionRuns" }, ["warning"], ["warning"]],
  // An outage has its own page, so only a failure that a rollback can fix is alerted, and then also its end.
  [["pass", "inconclusive"], { isOutage: true }, [], []],
  [["pass", "fail"], { isOutage: true, owner: "legacy" }, [], []],
  [["pass", "fail", "pass"], { isOutage: true }, [ADVISED, "info"], []],
  [["pass", "fail"], { isRequired: false }, [], []],
])(
  "when a rollback trigger's verdicts are %j in the situation %j, the guardian sends the alerts %j",
  (verdicts, situation, expected, openPage) => {
    const { alerts, pages } = evaluate(verdicts, situation);
    expect(alerts).toEqual(expected);
    expect(pages.list().map(({ severity }) => severity)).toEqual(openPage);
  },
);

test("each change of a verdict is logged and recorded once, and a failure is logged as an error", () => {
  const { log, append, alert } = evaluate(["inconclusive", "pass", "pass", "fail"]);
  const entries = append.mock.calls.map(([, facts]) => facts).filter(({ trigger }) => trigger === "apiErrorRatio");
  expect(entries.map(({ previous, verdict }) => `${previous} to ${verdict}`)).toEqual([
    "none to inconclusive",
    "inconclusive to pass",
    "pass to fail",
  ]);
  const levels = log.mock.calls.filter(([, line]) => line.startsWith("apiErrorRatio")).map(([level]) => level);
  expect(levels).toEqual(["info", "info", "error"]);
  expect(alert.mock.lastCall[0]).toMatchObject({ trigger: "apiErrorRatio", previous: "pass", verdict: "fail" });
});

test.each<[TriggerVerdict, boolean, string[]]>([
  ["fail", true, [expect.stringMatching(/^apiErrorRatio: /)]],
  ["fail", false, []],
  ["pass", true, []],
])(
  "with the trigger verdict %s (samples require a rollback: %s), listRollbackReasons returns %j",
  (verdict, isRequired, reasons) => {
    const { evaluator } = evaluate([verdict], { isRequired });
    expect(evaluator.listRollbackReasons()).toEqual(reasons);
    expect([evaluator.samplesRequireRollback(), evaluator.verdict()]).toEqual([isRequired, verdict]);
  },
);

test("before the first evaluation, every rollback trigger's verdict is inconclusive and no alert is open", () => {
  const { evaluator, pages } = evaluate([]);
  expect([evaluator.verdict(), pages.list()]).toEqual(["inconclusive", []]);
  expect(evaluator.collectMetrics().apiErrorRatio).toMatchObject({ verdict: "inconclusive", threshold: 0 });
});
