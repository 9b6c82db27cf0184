import { join } from "node:path";
import { FailedBackupRunRetrier } from "../../../runtime/backup/outage-retry";
import { RunFolder } from "./support/run-folder";

test.each([
  ["failed", { Complete: 0 }, 1],
  ["was stopped, and paged", { paged: true }, 1],
  ["succeeded", {}, 0],
  ["still runs", { Complete: 0, Status: "running" }, 0],
  ["failed, in a stopped job", { Complete: 0, Stop: true }, 0],
])(
  "after a backup stream outage, the last backup run is retried at most once, and only if needed (the run %s)",
  async (_, changes, expected) => {
    const { Complete, Status, Stop, paged } = { Complete: 1, Status: "dead", Stop: false, paged: false, ...changes };
    const volume = new RunFolder();
    if (paged) volume.write("paged-backup", "");
    const nomadDouble = {
      forcePeriodicRun: jest.fn(),
      listJobs: async () => [
        { ID: "b", ParentID: "", Status: "running", Stop },
        { ID: "b/1", ParentID: "b", Status, Stop: false, JobSummary: { Summary: { backup: { Complete } } } },
      ],
    };
    let problem: string | undefined;
    const settings = { backupJob: "b", streamsFolder: join(volume.data, "stream") };
    const retries = new FailedBackupRunRetrier(
      settings,
      nomadDouble,
      () => ({ problem, base: "a" }),
      () => undefined,
    );
    const totals = [];
    for (problem of ["down", undefined, "down", undefined]) {
      for (let n = 0; n < 4; n++) await retries.retryIfDue();
      totals.push(nomadDouble.forcePeriodicRun.mock.calls.length);
    }
    volume.remove();
    expect(totals).toEqual([0, expected, expected, 2 * expected]);
  },
);
