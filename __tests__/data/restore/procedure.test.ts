import fc from "../../support/properties";
import { silentProgress } from "../../../scripts/command/progress";
import { runRestore, type RestoreResult } from "../../../scripts/data/restore/procedure";
import type { RestoreOperations } from "../../../scripts/data/restore/operations";
import { STOP_LEGACY_WORKER_AND_API_WARNING } from "../../../scripts/data/restore/plan/plan";
import { isRecoveryPointTooOld, buildRestoreReport } from "../../../scripts/data/restore/actions/report";
import { formatReport } from "../../../scripts/data/restore/actions/format-restore";
import type { RestoreMode } from "../../../scripts/data/restore/types";
import { Duration } from "../../../contracts/units";
import { manifest } from "./support/facts";
import { FINGERPRINT, INVENTORY, OperationsDouble, plan } from "./support/operations-double";
import { environment as production } from "../../jobs/support/example-environment";

/** Sets its own backup interval, so that the test does not depend on production's. */
const env = {
  name: production.name,
  dataPlane: { ...production.dataPlane, backup: { ...production.dataPlane.backup, interval: Duration.minutes(15) } },
};

const run = (
  operations: OperationsDouble,
  mode: RestoreMode,
  signal?: AbortSignal,
  begun = false,
): Promise<RestoreResult> =>
  runRestore({ ...plan(mode), begun }, operations, {
    progress: silentProgress,
    signal,
    convexDatabase: "tv_goldviewfx",
    bytes: 3,
    gvfx: "gvfx",
  });

test("an in-place restore verifies the data, swaps it in, restarts the data plane, and reports the recovery point and row counts", async () => {
  const operations = new OperationsDouble();
  const execution = await run(operations, "in-place");
  expect(execution).toMatchObject({
    outcome: "done",
    problems: [],
    next: [
      expect.stringMatching(/the API, the worker and any other job/),
      STOP_LEGACY_WORKER_AND_API_WARNING,
      expect.stringMatching(/data restore --start$/),
      expect.stringMatching(/docs\/runbooks\/resume-trading.md/),
    ],
  });
  expect(operations).toMatchObject({ data: "restored", running: true });
  const report = buildRestoreReport(
    env,
    plan("in-place"),
    execution,
    new Date("2026-11-26T03:10:00Z"),
    new Date("2026-11-26T03:11:00Z"),
  );
  expect(report).toMatchObject({
    verdict: "proven",
    recoveryPoint: "2026-11-26T03:00:00Z",
    recoveryPointAgeSeconds: 600,
    recoveryPointLimitSeconds: 15 * 60 + 30 + 60,
    references: 1,
    convex: [{ name: "bingx_trades", rows: 7 }],
  });
  expect(formatReport(report, ["x.json"])).toMatch(/01234567.*10 min before.*bingx_trades +7 +bb.*x\.json$/s);
});

test("a rehearsal reports the recovery point as too old when it is older than the backup interval allows", async () => {
  const execution = await run(new OperationsDouble(), "rehearse");
  const at = (time: string) => buildRestoreReport(env, plan("rehearse"), execution, new Date(time), new Date(time));
  expect(isRecoveryPointTooOld(at("2026-11-26T03:16:30Z"))).toBe(false);
  expect(isRecoveryPointTooOld(at("2026-11-26T03:17:00Z"))).toBe(true);
  expect(formatReport(at("2026-11-26T03:17:00Z"), [])).toMatch(/16 min 30 s/);
});

test("a restore that ends with an error prints FAILED, and its JSON verdict is still 'broke off' as in earlier releases", async () => {
  const execution = await run(new OperationsDouble({}, "fetch"), "beside");
  const report = buildRestoreReport(env, plan("beside"), execution, new Date(), new Date());
  expect(report.verdict).toBe("broke off");
  expect(formatReport(report, [])).toMatch(/^FAILED: backup 01234567/);
});

// Planted defects: each verification must stop the restore before any running job is touched.
const defects: readonly (readonly [string, Partial<RestoreOperations>, RegExp])[] = [
  [
    "a file",
    {
      checkFiles: async () => ({
        manifest: manifest(),
        inventory: INVENTORY,
        problems: ["postgres/base/1 is missing"],
      }),
    },
    /postgres\/base\/1/,
  ],
  [
    "another cluster",
    { verifyDatabase: async () => ({ ...FINGERPRINT, systemIdentifier: "1" }) },
    /\b1,.*7712350902180618115/,
  ],
  ["another major version", { verifyDatabase: async () => ({ ...FINGERPRINT, version: "16.1" }) }, /16\.1.*17\.6/],
  [
    "no database of Convex",
    { verifyDatabase: async () => ({ ...FINGERPRINT, databases: ["postgres"] }) },
    /tv_goldviewfx.*\(.*postgres\)/,
  ],
  [
    "a database that is not Convex's",
    { verifyDatabase: async () => ({ ...FINGERPRINT, layout: "unknown" as const }) },
    /tv_goldviewfx/,
  ],
  [
    "an object that was not taken",
    { loadObjects: async () => ["in the object store/convex-files/u-1 is missing"] },
    /convex-files\/u-1/,
  ],
  [
    "a row whose file is not there",
    { verifyDatabase: async () => ({ ...FINGERPRINT, references: [{ ...FINGERPRINT.references[0], key: "u-2" }] }) },
    /k1.*_storage.*convex-files\/u-2/,
  ],
  [
    "a row whose file is another one",
    { verifyDatabase: async () => ({ ...FINGERPRINT, references: [{ ...FINGERPRINT.references[0], size: 6 }] }) },
    /k1.*_storage.*\b6\b.*convex-files\/u-1.*\b5\b/,
  ],
];
test.each(defects)(
  "an in-place restore leaves the live data and jobs untouched if verification finds a defect: %s",
  async (_name, changes, message) => {
    const operations = new OperationsDouble(changes);
    const execution = await run(operations, "in-place");
    expect(execution.outcome).toBe("not-proven");
    expect(execution.problems.join("\n")).toMatch(message);
    expect(execution.next.join("\n")).toMatch(/data backups$/);
    expect(operations).toMatchObject({ data: "old", running: true });
    expect(operations.done).not.toContain("mark-proven");
  },
);

test("a volume that is still in use is not renamed, and the data plane restarts on its unchanged data", async () => {
  const operations = new OperationsDouble({ volumeUsers: async () => ["gvfx-postgres container x"] });
  const execution = await run(operations, "in-place");
  expect(execution).toMatchObject({ outcome: "failed", halfDone: false, error: expect.stringMatching(/container x/) });
  expect(operations).toMatchObject({ data: "old", running: true });
  expect(execution.next.join("\n")).toMatch(/data restore --in-place/);
  const stuck = new OperationsDouble({ volumeUsers: async () => ["gvfx-postgres container x"] }, "start-jobs");
  expect((await run(stuck, "in-place")).next.join("\n")).toMatch(/data restore --start/);
});

test("a failure in any restore step prints the next steps and cleans up; a failed rehearsal also removes its restored data", async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom("beside" as const, "in-place" as const, "rehearse" as const),
      fc.nat(12),
      async (mode, at) => {
        const steps = plan(mode).steps;
        const failAt = steps[at % steps.length].kind;
        const operations = new OperationsDouble({}, failAt);
        const execution = await run(operations, mode);
        if (failAt === "prove-references") return execution.outcome === "done";
        expect(execution).toMatchObject({ outcome: "failed", error: `${failAt} failed` });
        expect(execution.next.length).toBeGreaterThan(0);
        expect(operations.done).toContain("clean-up");
        if (mode === "rehearse" && failAt !== "remove") expect(operations.done.at(-1)).toBe("remove");
        if (operations.data === "restored") expect(execution.next.join("\n")).toMatch(/--undo/);
        else expect(execution.next.join("\n")).toMatch(/data restore --(in-place|discard-old)|data backups/);
        if (["stop-backups", "stop-jobs", "prove-idle"].includes(failAt)) expect(operations.running).toBe(true);
        return true;
      },
    ),
  );
});

test("a restore that resumes a half-done volume swap and fails again starts no job on the mix of old and restored data", async () => {
  for (const failAt of ["stop-backups", "stop-jobs", "prove-idle", "swap"]) {
    const operations = new OperationsDouble({}, failAt);
    const execution = await run(operations, "in-place", undefined, true);
    expect(operations.done).not.toContain("start-jobs");
    expect(execution.next.join("\n")).toMatch(
      /--in-place --snapshot 01234567 --from server-2 --node server-1 --confirm production.*--undo --confirm production/s,
    );
  }
});

test("a rehearsal that cannot remove its data prints a cleanup command for its node that keeps the volumes from before earlier restores", async () => {
  expect((await run(new OperationsDouble({}, "remove"), "rehearse")).next.join("\n")).toMatch(
    /data restore --discard-old --beside --node server-2 --confirm production/,
  );
});

test("an interrupt before the volume swap keeps the old data, and the data plane is left running after any interrupt", async () => {
  const stop = new AbortController();
  const early = new OperationsDouble({ verifyDatabase: async () => (stop.abort(), FINGERPRINT) });
  expect(await run(early, "in-place", stop.signal)).toMatchObject({ outcome: "interrupted" });
  expect(early).toMatchObject({ data: "old", running: true });
  const late = new AbortController();
  const operations = new OperationsDouble({ volumeUsers: async () => (late.abort(), []) });
  expect(await run(operations, "in-place", late.signal)).toMatchObject({ outcome: "done" });
  expect(operations).toMatchObject({ data: "restored", running: true });
  const between = new AbortController();
  const stopped = new OperationsDouble();
  const { stopJobs } = stopped;
  stopped.stopJobs = () => (between.abort(), stopJobs());
  expect(await run(stopped, "in-place", between.signal)).toMatchObject({ outcome: "interrupted" });
  expect(stopped).toMatchObject({ data: "old", running: true });
});
