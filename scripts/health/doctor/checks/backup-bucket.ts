/**
 * Checks that the off-site bucket exists and is writable. The backup node sends the requests, using presigned URLs so
 * that it never receives the secret key.
 */
import { createHash, randomUUID } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { loadShellScript } from "../../../../constructs/shell-script";
import { parseS3Repository } from "../../../../contracts/s3-repository";
import { quoted } from "../../../../contracts/shell";
import type { Environment } from "../../../../environments/schema";
import { errorMessage } from "../../../command/format";
import { gvfxInvocation } from "../../../command/invocation";
import { fail, inconclusive, pass, type CheckOutcome } from "../../../command/outcome";
import type { Connection } from "../../../systems/connection";
import { findStoredSecret } from "../../../systems/secrets";
import { runScript, SshFailure } from "../../../systems/ssh";
import type { DoctorCheck, SkippedCheck } from "../check";
import { listNodesToProbe } from "../probe/plan";

type S3Settings = NonNullable<Environment["dataPlane"]["backup"]["s3"]>;

export interface S3Key {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const CHECK_TITLE = "off-site bucket";
const KEY_FIELDS = ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"] as const;
const URL_LIFETIME_S = 120;
const TEST_OBJECT_BODY = "gvfx doctor";
/** The three HTTP methods that restic needs, each with its verb for messages. */
const METHOD_VERBS = { GET: "list", PUT: "write to", DELETE: "delete from" } as const;

/** Returns the bucket check if the S3 key can be read, and otherwise the reason for skipping it. */
export async function planBucketCheck(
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
    checkBucket(s3, { accessKeyId, secretAccessKey }, (script) =>
      runScript(sshTarget(node), script, programOptions),
    ).catch((error: unknown) => {
      if (!(error instanceof SshFailure)) throw error;
      return inconclusive(`not checked: ${error.message}`, `Restore SSH access to ${node.name} first`);
    });
  const needs = [`ssh ${node.user}@${node.host}:${node.port}`];
  return { checks: [{ id: "backup.bucket", target: "Backup", title: CHECK_TITLE, needs, run }], skipped: [] };
}

/**
 * Lists the repository's folder, writes a small object there and deletes it.
 * @param onNode runs a shell script on the backup node
 */
export async function checkBucket(
  { repository, region }: S3Settings,
  key: S3Key,
  onNode: (script: string) => Promise<readonly string[]>,
): Promise<CheckOutcome> {
  const { endpoint, bucket, prefix } = parseS3Repository(repository);
  // Use AWS's regional endpoint, as restic does: the global one only redirects for a bucket in another region.
  const base = `${endpoint.replace("//s3.amazonaws.com", `//s3.${region}.amazonaws.com`)}/${bucket}`;
  const folder = prefix && `${prefix}/`;
  const object = `${base}/${folder}gvfx-doctor-${randomUUID()}`;
  const urls = {
    GET: `${base}?list-type=2&max-keys=1&prefix=${encodeURIComponent(folder)}`,
    PUT: object,
    DELETE: object,
  };
  const requests = await Promise.all(
    Object.entries(urls).map(async ([method, address]) => {
      const url = new URL(address);
      url.searchParams.set("X-Amz-Expires", `${URL_LIFETIME_S}`);
      const signed = await new AwsV4Signer({
        ...key,
        url: url.href,
        method,
        region,
        service: "s3",
        signQuery: true,
      }).sign();
      // A bucket with Object Lock requires the checksum.
      const md5 = createHash("md5").update(TEST_OBJECT_BODY).digest("base64");
      const upload =
        method === "PUT" ? ` --data-binary ${quoted(TEST_OBJECT_BODY)} --header 'Content-MD5: ${md5}'` : "";
      return `send ${method} ${quoted(signed.url.href)}${upload}`;
    }),
  );
  const lines = await onNode(`${SEND_REQUEST_FUNCTION}${requests.join(" && ")} || true\n`);
  const responses = lines.map((line) => line.split("\t"));
  if (responses.filter(([, status]) => /^2\d\d$/.test(status)).length === requests.length)
    return pass(`${bucket} at ${endpoint} exists and is writable`);

  const [method = "GET", status = "000", code = ""] = responses.findLast(([one]) => one in METHOD_VERBS) ?? [];
  if (status === "000")
    return fail(
      `the backup node cannot reach ${endpoint}: ${code}`,
      "Correct the host in dataPlane.backup.s3.repository, or the node's egress",
    );
  if (status === "404" || code === "InvalidBucketName")
    return fail(
      `${endpoint} has no bucket ${bucket}`,
      "Create it, or correct dataPlane.backup.s3.repository: the bucket follows the host",
    );
  const detail = `the stored key cannot ${METHOD_VERBS[method as keyof typeof METHOD_VERBS]} ${bucket}: ${`${status} ${code}`.trim()}`;
  if (Number(status) >= 500) return inconclusive(detail, "The provider failed: run gvfx doctor again");
  return fail(
    detail,
    `Check dataPlane.backup.s3.region, and that ${KEY_FIELDS.join(" and ")} may list, write and delete there`,
  );
}

/** Defines the shell function `send`, which prints a request's method, status, and S3 error code or curl error. */
const SEND_REQUEST_FUNCTION = loadShellScript("scripts/health/doctor/checks/backup-bucket.sh");
