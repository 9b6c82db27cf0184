/**
 * Checks that the off-site backup bucket exists, is writable, and retains the versions of objects that are deleted or
 * overwritten with the nodes' S3 key.
 */
import { randomUUID } from "node:crypto";
import { parseS3Repository } from "../../../../contracts/s3-repository";
import type { Environment } from "../../../../environments/schema";
import { errorMessage } from "../../../command/format";
import { gvfxInvocation } from "../../../command/invocation";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../command/outcome";
import type { Connection } from "../../../systems/connection";
import { findStoredSecret } from "../../../systems/secrets";
import { runScript, SshFailure } from "../../../systems/ssh";
import { passWithWarning, type DoctorCheck, type SkippedCheck } from "../check";
import { listNodesToProbe } from "../probe/plan";
import { BucketProbe, type S3ProbeResponse, type S3AccessKey } from "./backup-bucket-probe";

type S3Settings = NonNullable<Environment["dataPlane"]["backup"]["s3"]>;

const CHECK_TITLE = "off-site bucket";
const KEY_FIELDS = ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"] as const;
const PROTECT_FIX =
  "Give the bucket versioning and Object Lock, and restrict the key: docs/guides/backup.md#protect-the-off-site-backup";

/** Returns the bucket check if the S3 key can be read, and otherwise the reason for skipping it. */
export async function createBackupBucketCheckOrSkip(
  connection: Connection,
): Promise<{ checks: DoctorCheck[]; skipped: SkippedCheck[] }> {
  const { env } = connection;
  const { s3 } = env.dataPlane.backup;
  if (!s3) return { checks: [], skipped: [] };
  const skip = (why: string): { checks: DoctorCheck[]; skipped: SkippedCheck[] } => {
    const how = `store ${KEY_FIELDS.join(" and ")}, then with a token that reads them: ${gvfxInvocation(env.name)} doctor`;
    return { checks: [], skipped: [{ title: `the ${CHECK_TITLE}`, why, how }] };
  };
  let stored: (string | undefined)[];
  try {
    stored = await Promise.all(KEY_FIELDS.map((field) => findStoredSecret(connection, field)));
  } catch (error) {
    return skip(`its key could not be read: ${errorMessage(error)}`);
  }
  const [accessKeyId, secretAccessKey] = stored;
  if (!accessKeyId || !secretAccessKey)
    return skip("its key is not stored yet, or no token for the secret store is set");

  const node = listNodesToProbe(env).find(({ name }) => name !== env.dataPlane.node)!;
  const run: DoctorCheck["run"] = ({ sshTarget, programOptions }) =>
    checkOffSiteBackupBucket(s3, { accessKeyId, secretAccessKey }, (script) =>
      runScript(sshTarget(node), script, programOptions),
    ).catch((error: unknown) => {
      if (!(error instanceof SshFailure)) throw error;
      return inconclusiveOutcome(`not checked: ${error.message}`, `Restore SSH access to ${node.name} first`);
    });
  const needs = [`ssh ${node.user}@${node.host}:${node.port}`];
  return { checks: [{ id: "backup.bucket", target: "Backup", title: CHECK_TITLE, needs, run }], skipped: [] };
}

/**
 * Tests the off-site backup bucket: lists the restic repository's folder, writes a test object there, deletes it, and
 * tries to erase its S3 version.
 * @param onNode runs a shell script on the backup node
 */
export async function checkOffSiteBackupBucket(
  { repository, region }: S3Settings,
  key: S3AccessKey,
  onNode: (script: string) => Promise<readonly string[]>,
): Promise<CheckOutcome> {
  const { endpoint, bucket, prefix } = parseS3Repository(repository);
  // Use AWS's regional endpoint, as restic does: the global one only redirects for a bucket in another region.
  const base = `${endpoint.replace("//s3.amazonaws.com", `//s3.${region}.amazonaws.com`)}/${bucket}`;
  const folder = prefix && `${prefix}/`;
  const object = `${base}/${folder}gvfx-doctor-${randomUUID()}`;
  const probe = new BucketProbe(key, region, onNode);
  const commands = await Promise.all([
    probe.sign("list", "GET", `${base}?list-type=2&max-keys=1&prefix=${encodeURIComponent(folder)}`),
    probe.sign("write to", "PUT", object),
    probe.sign("delete from", "DELETE", object),
  ]);
  const responseTo = await probe.run(commands.join(" && "));
  const failed = ["list", "write to", "delete from"].find((name) => !responseTo(name).ok);
  if (!failed) {
    const outcome = await checkHistory(
      probe,
      object,
      responseTo("write to").version,
      responseTo("delete from").version,
    );
    return { ...outcome, detail: `${bucket} at ${endpoint} exists and is writable, ${outcome.detail}` };
  }

  const { status, code } = responseTo(failed);
  if (status === 0)
    return failedOutcome(
      `the backup node cannot reach ${endpoint}: ${code}`,
      "Correct the host in dataPlane.backup.s3.repository, or the node's egress",
    );
  if (status === 404 || code === "InvalidBucketName")
    return failedOutcome(
      `${endpoint} has no bucket ${bucket}`,
      "Create it, or correct dataPlane.backup.s3.repository: the bucket name comes after the host name",
    );
  const detail = `the stored key cannot ${failed} ${bucket}: ${`${status} ${code}`.trim()}`;
  if (status >= 500)
    return inconclusiveOutcome(detail, "The S3 provider returned a server error: run gvfx doctor again");
  return failedOutcome(
    detail,
    `Check dataPlane.backup.s3.region, and that ${KEY_FIELDS.join(" and ")} may list, write and delete there`,
  );
}

/**
 * Tests whether the S3 key can destroy object versions, by trying it on doctor's deleted test object. It reads no
 * bucket setting: the key may lack that permission, and no setting shows what the key may do.
 * @param version id of the object's only version
 * @param marker id of its delete marker
 */
async function checkHistory(
  probe: BucketProbe,
  object: string,
  version: string,
  marker: string,
): Promise<CheckOutcome> {
  const warn = (cause: string): CheckOutcome =>
    passWithWarning(`but ${cause}, so a compromised node can erase the off-site backups`, PROTECT_FIX);
  if (!version || !marker) return warn("it is not versioned");

  const versionUrl = (id: string): string => `${object}?versionId=${encodeURIComponent(id)}`;
  const [deleteVersion, deleteMarker, overwrite, purge, deleteAgain] = await Promise.all([
    probe.sign("version", "DELETE", versionUrl(version)),
    // Also try to delete the S3 delete marker. Object Lock protects the new test object but never a marker, so this
    // shows whether the S3 key can delete older backup files, whose retention period has ended.
    probe.sign("marker", "DELETE", versionUrl(marker)),
    // MinIO allows overwriting a version and force-deleting an object even without permission to delete versions.
    probe.sign("overwrite", "PUT", versionUrl(version)),
    probe.sign("purge", "DELETE", object, { "x-minio-force-delete": "true" }),
    // Delete the test object again, in case one of the requests above restored it. Success also shows that the
    // presigned URLs had not expired, so expiry cannot explain a refusal of those requests.
    probe.sign("again", "DELETE", object),
  ]);
  const responseTo = await probe.run(
    `if ${deleteVersion}; then ${deleteMarker}; else ${deleteMarker}; ${overwrite}; ${purge}; ${deleteAgain}; fi`,
  );
  const attempts = ["version", "marker", "overwrite", "purge"].map(responseTo);
  const [deleted, unmarked, overwritten, purged] = attempts;
  if (deleted.ok || unmarked.ok) return warn("the stored key can delete versions");
  // An S3 provider without MinIO's overwrite and force-delete features just adds a version or delete marker, so check
  // the returned version id to see whether data was destroyed.
  if (overwritten.ok && overwritten.version === version) return warn("the stored key can overwrite versions");
  if (purged.ok && !purged.version) return warn("the stored key can purge versions");

  const isDecided = ({ ok, status }: S3ProbeResponse): boolean => ok || status === 400 || status === 403;
  const again = responseTo("again");
  const unclear = !again.ok ? again : unmarked.status !== 403 ? unmarked : attempts.find((one) => !isDecided(one));
  if (!unclear) return passedOutcome("and the stored key cannot delete its versions");
  return inconclusiveOutcome(
    `but whether the stored key can delete versions is unknown: ${unclear.status || "no response"} ${unclear.code}`.trim(),
    "Run gvfx doctor again. If it persists, compare the key's policy with docs/guides/backup.md#protect-the-off-site-backup",
  );
}
