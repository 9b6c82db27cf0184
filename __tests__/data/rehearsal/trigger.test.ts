/** Tests when the stream job forces a rehearsal, against a double of Nomad. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { JOBS } from "../../../contracts/services";
import type { NomadJobListEntry } from "../../../runtime/shared/nomad-types";
import { RestoreRehearsalStarter } from "../../../runtime/backup/rehearsal-trigger";

let volume: string;
let jobs: NomadJobListEntry[];
let forced: string[];
let trigger: RestoreRehearsalStarter;
const write = (path: string, text = "") => writeFileSync(join(volume, path), text);

beforeEach(() => {
  volume = mkdtempSync(join(tmpdir(), "gvfx-trigger-"));
  mkdirSync(join(volume, "stream/1"), { recursive: true });
  write("stream/current", "1");
  jobs = [{ ID: JOBS.backupRehearsal, ParentID: "", Status: "running", Stop: false }];
  forced = [];
  trigger = new RestoreRehearsalStarter(
    { streamsFolder: join(volume, "stream"), backupJob: JOBS.backup },
    {
      listJobs: async (prefix) => jobs.filter(({ ID }) => ID.startsWith(prefix)),
      forcePeriodicRun: async (job) => void forced.push(job),
    },
    () => {},
  );
});
afterEach(() => rmSync(volume, { recursive: true }));

async function countForcedRuns(polls = 5) {
  for (let poll = 0; poll < polls; poll++) await trigger.startIfDue();
  return forced.length;
}

test("one restore rehearsal is started for each new base backup", async () => {
  expect(await countForcedRuns()).toBe(0);
  write("stream/1/base", "a");
  await trigger.startIfDue();
  expect(forced).toEqual(["gvfx-backup-rehearsal"]);
  write("rehearsed-local", "1 a started");
  expect(await countForcedRuns()).toBe(1);
  write("stream/1/base", "b");
  expect(await countForcedRuns(1)).toBe(2);
});

test.each(["stream/1/base", "rehearsal-due"])(
  "no further restore rehearsal is started if one is still due after two runs (due because of the file %s)",
  async (cause) => {
    write(cause, "a");
    expect(await countForcedRuns()).toBe(2);
  },
);

test("a rehearsal-due file starts two rehearsal runs, one per repository, although the first run removes the file", async () => {
  write("rehearsal-due");
  await trigger.startIfDue();
  rmSync(join(volume, "rehearsal-due"));
  expect(await countForcedRuns()).toBe(2);
});

test.each([JOBS.backup, JOBS.backupRehearsal])("no restore rehearsal is started while %s is running", async (job) => {
  write("stream/1/base", "a");
  jobs.push({ ID: `${job}/periodic-1`, ParentID: job, Status: "running", Stop: false });
  expect(await countForcedRuns()).toBe(0);
  jobs[1].Status = "dead";
  expect(await countForcedRuns(1)).toBe(1);
});

test("no restore rehearsal is started while the rehearsal job is stopped in Nomad", async () => {
  write("stream/1/base", "a");
  jobs[0].Stop = true;
  expect(await countForcedRuns()).toBe(0);
});
