/** Runs the backup job for the restore tests. */
import { BACKUP_STATUS_VARIABLE } from "../../../contracts/backup";
import {
  REHEARSAL_DUE_FILE,
  REHEARSAL_STATUS_VARIABLE,
  type RehearsalStatus,
  type RehearsedRepository,
} from "../../../contracts/backup-rehearsal";
import { STREAM_STATUS_VARIABLE, type StreamStatus } from "../../../contracts/backup-stream";
import { JOBS } from "../../../contracts/services";
import { getBackupNode } from "../../../environments/schema";
import { requestNomad, environment, eventually, inMachine, namespace, nomadJson } from "./lab-fixture";

/** Timeout in seconds for a run's pull, copy and store: four times what it takes on two idle cores. */
export const A_BACKUP = 180;

/** Output of `gvfx data fingerprint --json`. */
export interface Fingerprint {
  readonly convex: readonly unknown[];
  readonly tables: readonly unknown[];
}

async function readVariable(path: string): Promise<Readonly<Record<string, string>>> {
  const answer = await requestNomad(`/v1/var/${path}?namespace=${namespace}`);
  return answer.status === 200 ? (JSON.parse(answer.text) as { Items: Record<string, string> }).Items : {};
}

export const backupStatus = () => readVariable(BACKUP_STATUS_VARIABLE);
export const streamStatus = (): Promise<StreamStatus> => readVariable(STREAM_STATUS_VARIABLE);

/** Waits until everything committed so far can be restored. @param other id of a stream to ignore */
export async function awaitStream({ seconds = A_BACKUP, other = "" } = {}): Promise<void> {
  const now = Date.now();
  await eventually(seconds, async () => {
    const { stream, base, until = "" } = await streamStatus();
    expect(stream).not.toBe(other);
    expect(base).toBeTruthy();
    expect(Date.parse(until)).toBeGreaterThan(now);
    expect((await backupStatus()).stream).toBe(stream);
  });
}

/** Runs the backup job now, as an operator would; with `base`, for a base backup. @returns the status that it wrote */
export async function backup({ base = false } = {}): Promise<Readonly<Record<string, string>>> {
  const children = async () =>
    (
      await nomadJson<readonly { readonly ID: string; readonly Status: string }[]>(
        `/v1/jobs?namespace=${namespace}&prefix=${JOBS.backup}/`,
      )
    ).filter(({ Status }) => Status !== "dead");
  await eventually(A_BACKUP, async () => expect(await children()).toEqual([]));
  const before = await backupStatus();
  // A scheduled run may take the base backup first. So request it only now, and wait for whichever run takes it.
  const { name, volumesRoot } = getBackupNode(environment);
  if (base) await inMachine(name, "touch", `${volumesRoot}/${JOBS.backup}/base-due`);
  const awaited = base ? "base" : "lastSuccess";
  expect(
    (await requestNomad(`/v1/job/${JOBS.backup}/periodic/force?namespace=${namespace}`, { method: "PUT" })).status,
  ).toBe(200);
  let after = before;
  await eventually(A_BACKUP, async () => {
    after = await backupStatus();
    // An earlier failure stays in the status, so compare it with its previous value.
    expect([after[awaited] !== before[awaited], after.lastFailure]).toEqual([true, before.lastFailure]);
  });
  return after;
}

/** Runs the job now, and has it take a base backup. */
export async function baseBackup(): Promise<Readonly<Record<string, string>>> {
  await awaitStream();
  return backup({ base: true });
}

/** Requests the automatic rehearsals, and waits for a verdict on each of the repositories. */
export async function rehearse(repositories: readonly RehearsedRepository[], seconds = 600): Promise<RehearsalStatus> {
  const requestedAt = new Date().toISOString();
  const { name, volumesRoot } = getBackupNode(environment);
  await inMachine(name, "touch", `${volumesRoot}/${JOBS.backup}/${REHEARSAL_DUE_FILE}`);
  let status: RehearsalStatus = {};
  await eventually(seconds, async () => {
    status = await readVariable(REHEARSAL_STATUS_VARIABLE);
    const endOf = (each: RehearsedRepository) => status[`${each}LastFailure`] ?? status[`${each}LastSuccess`] ?? "";
    expect(repositories.filter((each) => endOf(each) < requestedAt)).toEqual([]);
  });
  return status;
}
