import type { RestoreReport } from "../../../scripts/data/restore/actions/report";
import { formatReport } from "../../../scripts/data/restore/actions/format-restore";

test("the restore report lists the app's tables even if 60 Convex system tables come before them", () => {
  const names = [...Array.from({ length: 60 }, (_, index) => `_system_${index}`), "ingestion_runs"];
  const report = {
    verdict: "proven",
    snapshot: "0123456789abcdef",
    convex: names.map((name) => ({ name, rows: 7, hash: "0a1b2c3d" })),
    steps: [],
    tables: [],
    objects: [],
    problems: [],
    checked: [],
    warnings: [],
    next: [],
  } as unknown as RestoreReport;
  expect(formatReport(report, [])).toMatch(/^ +ingestion_runs +7 +0a1b2c3d$/m);
});
