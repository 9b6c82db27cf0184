/** Schema of the data plane's backups: schedule, retention, off-site copy and alert thresholds. */
import * as z from "zod";
import { parseS3Repository } from "../../contracts/s3-repository";
import { caCertificateSchema } from "./ca-certificate";
import { count, duration, urlOrSecret, nonEmpty, size, withExample } from "./fields";

const disabledSnapshotSchema = (reason: string) =>
  z.strictObject({
    permitted: z.literal(false),
    /** Why snapshots are not permitted. */
    reason: nonEmpty(reason),
  });

export const backupSchema = z.strictObject({
  /**
   * Time between backup runs: 5m, 6m or 10m. Each run copies new WAL and objects to S3, so losing both app nodes loses
   * this interval plus one run's duration.
   */
  interval: duration("10m"),
  /** Backup age that triggers an alert. At least twice `interval` plus 10m, so that one failed run does not alert. */
  lateAfter: duration("30m"),
  /** Time between base backups. A restore replays up to this much WAL. */
  baseEvery: duration("24h"),
  /** Point-in-time recovery window. At least `baseEvery`. */
  keepWal: duration("7d"),
  /**
   * WAL that Postgres retains for a stopped backup (`max_slot_wal_keep_size`). Beyond it, a new base backup is taken.
   */
  maxSlotWal: size("4GiB"),
  /** Age of the continuous backup's newest recovery point that triggers an alert. */
  maxLag: duration("2m"),
  /**
   * While WAL streaming is down, every run takes a base backup. This many of those are kept. Must cover a day at one
   * per `interval`.
   */
  keepLast: count(144),
  /** Daily base backups to keep. */
  keepDaily: count(14),
  /** Weekly base backups to keep. */
  keepWeekly: count(8),
  /**
   * How long the object store keeps deleted objects, in whole days, so that you or a slow backup can still read them.
   */
  objectRetention: duration("30d"),
  /** Time between partial integrity checks of the repository. */
  checkEvery: duration("24h"),
  /** Time between test restores from S3, each a full download. Local test restores follow every base backup. */
  rehearseS3Every: duration("7d"),
  /** CPU limit and reservation of a test restore, in MHz. */
  rehearsalCpuMhz: withExample(z.number().int().min(100), 500),
  /**
   * Off-site copy in S3-compatible storage. Requires the secrets `BACKUP_S3_KEY_ID` and `BACKUP_S3_SECRET_KEY`. If
   * omitted, none.
   */
  s3: z
    .strictObject({
      /** restic repository: `s3:[http(s)://]host[:port]/bucket[/path]`. HTTPS by default. */
      repository: withExample(
        z.string().superRefine((text, context) => {
          try {
            parseS3Repository(text);
          } catch (error) {
            context.addIssue({ code: "custom", message: (error as Error).message });
          }
        }),
        "s3:https://s3.example.com/gvfx-backups/production",
      ),
      /** Region of the bucket. */
      region: withExample(z.string().regex(/^[a-z0-9-]+$/, "must be the name of a region"), "us-east-1"),
      /** Upload limit per second, which leaves bandwidth for orders. At least 256KiB. If omitted, unlimited. */
      uploadPerSecond: size("1MiB")
        .refine(({ bytes }) => bytes >= 256 * 1_024, "must be at least 256KiB, or a short run uploads nothing")
        .optional(),
    })
    .optional(),
  /** Dead man's switch, called after each successful backup run. If omitted, none. */
  deadManUrl: urlOrSecret("BACKUP_DEAD_MAN_URL").optional(),
  clusterSnapshots: z.strictObject({
    consul: z.discriminatedUnion("permitted", [
      z.strictObject({
        /**
         * Adds a Consul snapshot to each backup. Requires the secret `CONSUL_SNAPSHOT_TOKEN`, with ACL write access.
         */
        permitted: z.literal(true),
      }),
      disabledSnapshotSchema("its snapshot needs a token that could do anything"),
    ]),
    /** Vault snapshots, for integrated storage only. If omitted, none. */
    vault: z
      .discriminatedUnion("permitted", [
        z.strictObject({
          /** Adds a Vault snapshot to each backup. */
          permitted: z.literal(true),
          /** CA certificate of Vault (`file` is not for real machines). Omit it for a public CA. */
          ca: caCertificateSchema.optional(),
        }),
        disabledSnapshotSchema("Vault's storage is Consul's"),
      ])
      .optional(),
  }),
});
