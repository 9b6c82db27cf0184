/** Runs Convex's real backend beside real Postgres and MinIO, with the settings and credentials of production's jobs. */
import { convexJob } from "../../../constructs/jobs/convex";
import {
  APP_DATABASE,
  APP_ROLE,
  CONVEX_ROLE,
  toConvexDatabaseName,
  walArguments,
} from "../../../constructs/jobs/postgres";
import { UNPINNED_IMAGES } from "../../../contracts/images";
import { MINIO_KEYS, MinioServer } from "../../data/backup/support/minio-server";
import { PostgresServer } from "../../data/backup/support/postgres-server";
import { BACKUP_PASSWORD, WalReceiver } from "../../data/backup/support/wal-receiver";
import { environment } from "../../jobs/support/example-environment";
import { ConvexBackend } from "./backend";

const { dataPlane } = environment;
const PASSWORD = "database-secret";

export class PlatformBackend extends ConvexBackend {
  private readonly minio = new MinioServer(1_000);
  private postgres: PostgresServer | undefined;
  private receiver: WalReceiver | undefined;

  override async start(): Promise<void> {
    const { maxConnections, sharedBuffers } = dataPlane.postgres;
    const settings = ["--fsync=on", `--max_connections=${maxConnections}`, `--shared_buffers=${sharedBuffers.mib}MB`];
    this.postgres = await PostgresServer.create(
      [...settings, ...walArguments(dataPlane.backup.maxSlotWal)],
      ["--data-checksums"],
    );
    this.postgres.createRoles({
      CONVEX_DB_PASSWORD: PASSWORD,
      APP_DB_PASSWORD: PASSWORD,
      BACKUP_DB_PASSWORD: BACKUP_PASSWORD,
    });
    await this.minio.create();
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = MINIO_KEYS;
    const { env } = convexJob(environment, UNPINNED_IMAGES).group.tasks[0];
    await super.start(
      {
        ...env,
        AWS_ACCESS_KEY_ID,
        AWS_SECRET_ACCESS_KEY,
        AWS_EC2_METADATA_DISABLED: "true",
        S3_ENDPOINT_URL: this.minio.url,
      },
      ["--s3-storage", "--do-not-require-ssl", "--db", "postgres-v5", this.postgresUrl(CONVEX_ROLE)],
    );
  }

  /** Starts the backup's WAL receiver, and waits until it streams. */
  async streamWal(): Promise<WalReceiver> {
    this.receiver = new WalReceiver(this.postgres!.port);
    await this.receiver.start({ direct: true });
    await this.receiver.waitForNextMark();
    return this.receiver;
  }

  sql(text: string): string {
    return this.postgres!.script(text, "postgres");
  }

  private postgresUrl(role: string): string {
    return `postgres://${role}:${PASSWORD}@127.0.0.1:${this.postgres!.port}`;
  }

  get appDatabaseUrl(): string {
    return `${this.postgresUrl(APP_ROLE)}/${APP_DATABASE}`;
  }

  readUsage() {
    const sizes = [toConvexDatabaseName(dataPlane.convexInstance), APP_DATABASE].map(
      (name) => `pg_database_size('${name}')`,
    );
    const [databaseBytes, appBytes, walBytes] = this.postgres!.sql(`SELECT ${sizes}, pg_current_wal_lsn() - '0/0'`)
      .split("|")
      .map(Number);
    return { databaseBytes, appBytes, walBytes, convexPeakBytes: this.readPeakBytes() };
  }

  override async close(): Promise<void> {
    await super.close();
    await this.receiver?.destroy();
    await Promise.all([this.minio.remove(), this.postgres?.destroy()]);
  }
}
