/** Runs the rehearsal job's three tasks as Nomad would, with real programs and a double of the Postgres image's entrypoint. */
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { backupRehearsalJob } from "../../../../constructs/jobs/backup-rehearsal";
import { environment, pinned } from "../../../jobs/support/example-environment";
import { runStep, testSettings } from "../../backup/support/bundled-program";
import { RunFolder } from "../../backup/support/run-folder";
import { POSTGRES_BIN } from "../../restore/support/backup-fixture";
import { KEY } from "../../restore/support/stream-fixture";

const [FETCH, DATABASE, REPORT] = backupRehearsalJob(environment, pinned).group.tasks;
const SETTINGS = JSON.parse(REPORT.templates!.find(({ destination }) => destination === "local/settings.json")!.data);
const DOUBLES = join(__dirname, "../../restore/doubles");

export interface RehearsalOptions {
  readonly env?: Record<string, string>;
  /** Omits this task and the later one, as if it had been killed. */
  readonly killed?: string;
  /** Free space that a double of df reports. */
  readonly freeMib?: number;
}

/** @returns the rehearsed repository, if one was due, and the log of the `report` task */
export async function runRehearsalJob(volume: string, url: string, { env, killed, freeMib }: RehearsalOptions = {}) {
  const run = new RunFolder();
  const local = join(run.root, "local");
  chmodSync(run.root, 0o755);
  mkdirSync(local);
  writeFileSync(join(local, "key"), KEY);
  if (freeMib) writeFileSync(join(local, "df"), `#!/bin/sh\necho; echo disk 0 0 ${freeMib * 1024}\n`, { mode: 0o755 });
  const runScripts = async () => {
    for (const task of [FETCH, DATABASE]) {
      if (task.name === killed) return;
      for (const { destination, data } of task.templates!)
        if (destination.startsWith("local/")) writeFileSync(join(run.root, destination), data);
      await promisify(execFile)(task.entrypoint![0], [join(run.root, task.entrypoint![1])], {
        cwd: "/",
        env: {
          ...task.env,
          PATH: `${local}:${POSTGRES_BIN}:${process.env.PATH}:${DOUBLES}`,
          NOMAD_ALLOC_DIR: join(run.root, "alloc"),
          NOMAD_TASK_DIR: local,
          BACKUP_MOUNT: volume,
          LOCAL_REPOSITORY: join(volume, "restic"),
          S3_REPOSITORY: "",
          RESTIC_PASSWORD_FILE: join(local, "key"),
          RESERVE_MIB: "1",
          STEP_SECONDS: "100",
          ...env,
        },
      });
    }
  };
  try {
    const settings = { ...SETTINGS, alerts: testSettings(url).alerts, objectstore: url, volume };
    const report = await runStep("rehearsal", run, settings, {}, runScripts);
    expect(report).toMatchObject({ status: 0 });
    return { repository: /repository=(\w+)/.exec(run.readStep("plan") ?? "")?.[1], log: report.output };
  } finally {
    run.remove();
  }
}
