/** Which runs of a drill stay valid when it resumes with other settings. */
import {
  updateReportForResumedDrill,
  mayTakeDownNomadLeader,
  removeCaseResultsFromReport,
} from "../../lab/drills/resume";
import { DRILL_CASES, findCasesById } from "../../lab/drills/cases";
import { summarizeDrillReport } from "../../lab/drills/report/json";
import { renderDrillSummary } from "../../lab/drills/report/markdown";
import { renderDrillReportPage } from "../../lab/drills/report/page";
import type { DrillReport } from "../../lab/drills/result";
import { exampleReport } from "./support/report-example";

const example = exampleReport();
const run = (caseId: string, repetition: number) => ({ ...example.runs[0], caseId, repetition });
const begun: DrillReport = {
  ...example,
  commit: "aaaa",
  settings: {
    ...example.settings,
    cases: ["node-killed", "node-killed-leader", "redeploy"],
    repetitions: 2,
    values: { "lease.ttl": "10s", "nomad.failoverHeartbeatTtl": "33s" },
  },
  runs: [run("node-killed", 1), run("node-killed-leader", 1), run("redeploy", 1), run("node-killed", 2)],
  notRun: [],
};
const under = (values: Record<string, string>, commit = "bbbb") => ({
  commit,
  values: { ...begun.settings.values, ...values },
});
const order = ({ runs }: DrillReport) => runs.map(({ caseId, repetition }) => `${caseId} ${repetition}`);

test("resuming a drill with the same commit and settings leaves its saved results unchanged", () => {
  expect(updateReportForResumedDrill(begun, under({}, "aaaa"))).toBe(begun);
});

test("resuming a drill on a new commit keeps every finished run, and records the commit that those runs used", () => {
  const report = updateReportForResumedDrill(begun, under({}));
  expect(order(report)).toEqual(order(begun));
  expect([report.commit, report.earlier]).toEqual([
    "bbbb",
    [
      {
        commit: "aaaa",
        values: {},
        runs: [
          { caseId: "node-killed", repetitions: [1, 2] },
          { caseId: "node-killed-leader", repetitions: [1] },
          { caseId: "redeploy", repetitions: [1] },
        ],
      },
    ],
  ]);
});

test("resuming with a changed setting discards the runs that depend on it, and the kept runs record the old value", () => {
  const report = updateReportForResumedDrill(begun, under({ "nomad.failoverHeartbeatTtl": "31s" }));
  expect(order(report)).toEqual(["node-killed 1", "redeploy 1", "node-killed 2"]);
  expect(report.settings.values["nomad.failoverHeartbeatTtl"]).toBe("31s");
  expect(report.earlier).toEqual([
    {
      commit: "aaaa",
      values: { "nomad.failoverHeartbeatTtl": "33s" },
      runs: [
        { caseId: "node-killed", repetitions: [1, 2] },
        { caseId: "redeploy", repetitions: [1] },
      ],
    },
  ]);
  const notice =
    /^3 .*`aaaa`.*`nomad\.failoverHeartbeatTtl` .*33s.*: `node-killed` \(1, 2\), `redeploy` \(1\)\.$/m.exec(
      renderDrillSummary(summarizeDrillReport(report)),
    );
  expect(renderDrillReportPage(report)).toContain(notice![0].replaceAll("`", ""));
});

test("after a drill is resumed twice, each kept run still records the commit and settings that it ran with", () => {
  const once = updateReportForResumedDrill(begun, under({}));
  const twice = updateReportForResumedDrill(
    { ...once, runs: [...once.runs, run("redeploy", 2)] },
    under({ "nomad.failoverHeartbeatTtl": "31s" }, "cccc"),
  );
  expect(twice.earlier).toEqual([
    {
      commit: "aaaa",
      values: { "nomad.failoverHeartbeatTtl": "33s" },
      runs: [
        { caseId: "node-killed", repetitions: [1, 2] },
        { caseId: "redeploy", repetitions: [1] },
      ],
    },
    {
      commit: "bbbb",
      values: { "nomad.failoverHeartbeatTtl": "33s" },
      runs: [{ caseId: "redeploy", repetitions: [2] }],
    },
  ]);
});

test("a drill cannot resume if settings that affect every case have changed, and the error lists their old and new values", () => {
  expect(() =>
    updateReportForResumedDrill(
      begun,
      under({ "lease.ttl": "12s", "nomad.heartbeatGrace": "6s", "nomad.failoverHeartbeatTtl": "31s" }),
    ),
  ).toThrow(/: lease\.ttl 10s, .*12s; nomad\.heartbeatGrace .*6s\. .*: npm run gvfx -- drill singleton$/);
});

test("mayTakeDownNomadLeader identifies the drill cases in which Nomad may lose its leader", () => {
  expect(DRILL_CASES.filter(mayTakeDownNomadLeader).map(({ id }) => id)).toEqual([
    "node-killed-leader",
    "leader-silent",
    "cut-short",
    "partition-30-leader",
    "partition-90-leader",
    "partition-300-leader",
    "agent-killed",
  ]);
  expect(
    findCasesById(["node-killed", "partition-300", "nomad-cut", "container-paused", "consul-down"]).some(
      mayTakeDownNomadLeader,
    ),
  ).toBe(false);
});

test("asking to repeat a case discards its earlier runs, and keeps those of the other cases", () => {
  expect(removeCaseResultsFromReport(begun, [])).toBe(begun);
  const once = updateReportForResumedDrill(begun, under({}));
  const without = removeCaseResultsFromReport(once, findCasesById(["node-killed"]));
  expect(order(without)).toEqual(["node-killed-leader 1", "redeploy 1"]);
  expect(without.earlier).toEqual([
    {
      commit: "aaaa",
      values: {},
      runs: [
        { caseId: "node-killed-leader", repetitions: [1] },
        { caseId: "redeploy", repetitions: [1] },
      ],
    },
  ]);
});
