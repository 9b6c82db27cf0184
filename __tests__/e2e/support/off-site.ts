/** A lab that copies its backups to an S3 server outside it, and the comparison of what is restored from there. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { kvPaths } from "../../../contracts/kv";
import { LAB_S3 } from "../../../lab/environments/lab-s3";
import { LabDockerClient } from "../../../lab/systems/docker";
import { awaitStream, backup, type Fingerprint } from "./backups";
import { requestConsul, eventually, gvfxData, gvfxLab, gvfxLease, lab, LAB, namespace } from "./lab-fixture";
import { Operator } from "./runbook";
import { GVFX } from "./runbook-text";

/** The lab after its first boot: an empty volume is refused. */
export const REBUILT = "lab-rebuilt";
/** Not named like the lab's containers, so `lab down` leaves it. */
const S3 = "gvfx-offsite-s3";
export const S3_KEYS = { BACKUP_S3_KEY_ID: "offsite-key", BACKUP_S3_SECRET_KEY: "offsite-secret" };
const REPORTS = ".gvfx/lab/data/restore";
const KEYS = kvPaths(namespace);
const engine = new LabDockerClient();

export const removeS3 = () => engine.call(["rm", "--force", "--volumes", S3]);
export const attachS3 = () => engine.text(["network", "connect", "--ip", LAB_S3.address, lab.network.name, S3]);
export const detachS3 = () => engine.text(["network", "disconnect", lab.network.name, S3]);

/** The operator's step: restic does not create a missing bucket. */
async function createBucket(): Promise<void> {
  const server = `http://${S3_KEYS.BACKUP_S3_KEY_ID}:${S3_KEYS.BACKUP_S3_SECRET_KEY}@127.0.0.1:${LAB_S3.port}`;
  await engine.text(["exec", "--env", `MC_HOST_s3=${server}`, S3, "mc", "mb", `s3/${LAB_S3.bucket}`]);
}

/** Starts an S3 server with an empty bucket. @param network Docker's options for its network */
export async function startS3(...network: string[]): Promise<void> {
  await removeS3();
  await engine.text([
    ...["run", "--detach", "--name", S3, ...network],
    ...["--env", `MINIO_ROOT_USER=${S3_KEYS.BACKUP_S3_KEY_ID}`],
    ...["--env", `MINIO_ROOT_PASSWORD=${S3_KEYS.BACKUP_S3_SECRET_KEY}`],
    ...["--env", "MINIO_UPDATE=off", lab.sources.minio, "server", "/data", "--address", `:${LAB_S3.port}`],
  ]);
  await eventually(60, createBucket);
}

export async function startLabWithS3(): Promise<void> {
  await gvfxLab("up");
  await startS3("--network", lab.network.name, "--ip", LAB_S3.address);
  const operator = new Operator(LAB);
  for (const [field, value] of Object.entries(S3_KEYS))
    await operator.run(`printf ${value} | ${GVFX} secrets put ${field} --file - --overwrite`);
  await operator.run(`${GVFX} secrets init </dev/null`);
  // Sets the switches as they are after a cutover.
  await requestConsul(`/v1/kv/${KEYS.traffic}`, { method: "PUT", body: "nomad" });
  await awaitStream();
  await backup();
}

/** Stops the worker, so that the data stays unchanged and can be compared. */
export async function stopWorker(): Promise<void> {
  await requestConsul(`/v1/kv/${KEYS.workerOwner}`, { method: "PUT", body: "nobody" });
  await eventually(60, async () => expect((await gvfxLease<{ verdict: string }>("status")).verdict).toBe("nobody"));
}

export async function readFingerprint(): Promise<Fingerprint> {
  const { convex, tables } = JSON.parse((await gvfxData(["fingerprint", "--json"])).output) as Fingerprint;
  return { convex, tables };
}

/** Compares the report of the newest restore in place, and the running database. */
export async function expectRestored(fingerprint: Fingerprint): Promise<void> {
  const report = readdirSync(REPORTS)
    .sort()
    .findLast((name) => name.endsWith("-in-place.json"))!;
  expect(JSON.parse(readFileSync(join(REPORTS, report), "utf8"))).toMatchObject(fingerprint);
  expect(withoutLease(await readFingerprint())).toEqual(withoutLease(fingerprint));
}

/** Returns a fingerprint without Convex's lease, whose one row is rewritten at every start. */
function withoutLease({ convex, tables }: Fingerprint): Fingerprint {
  return { convex, tables: tables.filter((table) => !(table as { name: string }).name.endsWith(".public.lease")) };
}
