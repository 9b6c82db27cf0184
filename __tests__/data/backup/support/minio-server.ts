/** Runs a real MinIO on loopback, configured by the objectstore job's script and policies. */
import { execFile, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { AwsClient } from "aws4fetch";
import { BUCKET_SETUP_SCRIPT, bucketSetupTemplates } from "../../../../constructs/jobs/objectstore";
import { Duration } from "../../../../contracts/units";
import { waitFor } from "../../../jobs/support/nomad-agent";

export const MINIO_KEYS = {
  MINIO_ROOT_USER: "administrator",
  MINIO_ROOT_PASSWORD: "administrator-secret",
  AWS_ACCESS_KEY_ID: "CONVEXKEY",
  AWS_SECRET_ACCESS_KEY: "convex-secret-key",
  BACKUP_STORE_KEY_ID: "BACKUPKEY",
  BACKUP_STORE_SECRET: "backup-secret-key",
} as const;

export const isInstalled = (program: string): boolean => spawnSync(program, ["--version"]).status === 0;

const client = (accessKeyId: string, secretAccessKey: string) =>
  new AwsClient({ accessKeyId, secretAccessKey, service: "s3", region: "us-east-1", retries: 0 });

export class MinioServer {
  readonly convex = client(MINIO_KEYS.AWS_ACCESS_KEY_ID, MINIO_KEYS.AWS_SECRET_ACCESS_KEY);
  readonly backup = client(MINIO_KEYS.BACKUP_STORE_KEY_ID, MINIO_KEYS.BACKUP_STORE_SECRET);
  readonly root = client(MINIO_KEYS.MINIO_ROOT_USER, MINIO_KEYS.MINIO_ROOT_PASSWORD);
  url = "";
  process: ChildProcess | undefined;
  readonly folder = mkdtempSync(join(tmpdir(), "gvfx-minio-"));

  /** @param queueLength number of events that MinIO queues for a listener before it drops new ones */
  constructor(private readonly queueLength: number) {}

  async create(): Promise<void> {
    const probe = createServer().listen(0, "127.0.0.1");
    await once(probe, "listening");
    this.url = `http://127.0.0.1:${(probe.address() as AddressInfo).port}`;
    await once(probe.close(), "close");
    await this.start();
    await this.setUpBuckets();
  }

  async setUpBuckets(): Promise<void> {
    for (const { destination, data } of bucketSetupTemplates(Duration.days(30)))
      writeFileSync(join(this.folder, basename(destination)), data);
    await this.runScript(BUCKET_SETUP_SCRIPT.replaceAll("/local/", `${this.folder}/`));
  }

  /** Runs a shell script, in which mc's alias `gvfx` is this server's root user. Returns its output. */
  async runScript(script: string): Promise<string> {
    const env = { ...this.environment(), MINIO_URL: this.url, MC_CONFIG_DIR: join(this.folder, "mc") };
    return (await promisify(execFile)("sh", ["-ec", script], { env })).stdout;
  }

  async start(settings: NodeJS.ProcessEnv = {}): Promise<void> {
    this.process = spawn("minio", ["server", "--address", new URL(this.url).host, join(this.folder, "data")], {
      stdio: "ignore",
      env: {
        ...this.environment(),
        MINIO_BROWSER: "off",
        MINIO_UPDATE: "off",
        MINIO_API_REQUESTS_MAX: String(this.queueLength),
        ...settings,
      },
    });
    await waitFor("MinIO", async () => (await fetch(`${this.url}/minio/health/cluster`)).ok);
  }

  async kill(): Promise<void> {
    if (this.process?.kill("SIGKILL")) await once(this.process, "exit");
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Sends a request signed with Convex's access key. Throws unless it succeeds. */
  async write(method: string, path: string, init: RequestInit = {}): Promise<{ headers: Headers; text: string }> {
    const response = await this.convex.fetch(`${this.url}/${path}`, { method, ...init });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return { headers: response.headers, text };
  }

  private environment(): NodeJS.ProcessEnv {
    return { PATH: process.env.PATH, HOME: this.folder, ...MINIO_KEYS };
  }
}
