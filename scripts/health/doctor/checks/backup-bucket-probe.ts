/** Sends S3 requests from the backup node. They use presigned URLs, so that the node never receives the secret key. */
import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { loadShellScript } from "../../../../constructs/shell-script";
import { quoteShellWord } from "../../../../contracts/shell";

export interface S3AccessKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface S3ProbeResponse {
  readonly ok: boolean;
  /** HTTP status of the S3 response, or 0 if there was no response. */
  readonly status: number;
  /** The error code that S3 returned, or curl's error message. */
  readonly code: string;
  /** Id of the object version or delete marker. Empty if there is none. */
  readonly version: string;
}

const URL_LIFETIME_S = 120;
const TEST_OBJECT_BODY = "gvfx doctor";
const SEND_FUNCTION = loadShellScript("scripts/health/doctor/checks/backup-bucket.sh");

export class BucketProbe {
  /** @param onNode runs a shell script on the backup node */
  constructor(
    private readonly key: S3AccessKey,
    private readonly region: string,
    private readonly onNode: (script: string) => Promise<readonly string[]>,
  ) {}

  /** Returns a shell command that sends one request, and fails unless the status is 2xx. */
  async sign(name: string, method: string, address: string, headers: Record<string, string> = {}): Promise<string> {
    const { key, region } = this;
    const url = new URL(address);
    url.searchParams.set("X-Amz-Expires", `${URL_LIFETIME_S}`);
    const signer = new AwsV4Signer({ ...key, url: url.href, method, headers, region, service: "s3", signQuery: true });
    const options = Object.entries(headers).flatMap((header) => ["--header", header.join(": ")]);
    // A bucket with Object Lock requires a Content-MD5 header on uploads.
    const md5 = createHash("md5").update(TEST_OBJECT_BODY).digest("base64");
    if (method === "PUT") options.push("--data-binary", TEST_OBJECT_BODY, "--header", `Content-MD5: ${md5}`);
    return `send ${[name, (await signer.sign()).url.href, "--request", method, ...options].map(quoteShellWord).join(" ")}`;
  }

  /** Runs a script of presigned S3 requests on the backup node. Returns a lookup from request name to response. */
  async run(script: string): Promise<(name: string) => S3ProbeResponse> {
    const rows = (await this.onNode(`${SEND_FUNCTION}{ ${script}; } || true\n`)).map((line) => line.split("\t"));
    return (name) => {
      const [, status = "", code = "", version = ""] = rows.find(([first]) => first === name) ?? [];
      return { ok: /^2\d\d$/.test(status), status: Number(status), code, version };
    };
  }
}
