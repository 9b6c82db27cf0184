/** Backups of the data plane: how often, how long they are kept, where else they go, and what makes them late. */
import * as z from "zod";
import { authoritySchema } from "./authority";
import { count, duration, urlOrSecret, nonEmpty, size, withExample } from "./fields";

const refused = (reason: string) => z.strictObject({ permitted: z.literal(false), reason: nonEmpty(reason) });

export const backupSchema = z.strictObject({
  /**
   * Time between two runs that store the continuous backup and copy it to S3. Must divide an hour or a day.
   * Losing both app nodes may cost this and the length of a run (docs/guides/backup.md).
   */
  interval: duration("10m"),
  /**
   * There is an alert when the newest backup is older than this.
   * At least three times the interval, and at least twice the interval plus ten minutes.
   * One failed run that the next makes good is then no alert.
   */
  lateAfter: duration("30m"),
  /** Time between two base backups. A restore replays up to this much WAL. */
  baseEvery: duration("24h"),
  /** How far back a point-in-time restore reaches. */
  keepWal: duration("7d"),
  /** WAL that the data node keeps for a stopped receiver (`max_slot_wal_keep_size`). Beyond it the WAL chain breaks, and a new base backup follows. */
  maxSlotWal: size("4GiB"),
  /** There is an alert when the newest recovery point of the continuous backup is older than this. */
  maxLag: duration("2m"),
  /** How many of the newest backups are kept. Of older ones, one a day and one a week are kept. */
  keepLast: count(144),
  keepDaily: count(14),
  keepWeekly: count(8),
  /** How long MinIO keeps a deleted object, in whole days. A slow backup still finds it, and the operator can undo a mistaken deletion. */
  objectRetention: duration("30d"),
  /** Time between two checks of the repository. Each reads a part of its data. */
  checkEvery: duration("24h"),
  /** A second copy at any address that speaks S3. Its keys are the secrets BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY. */
  s3: z
    .strictObject({
      /** As restic writes it: `s3:host[:port]/bucket[/path]`. The host may have `http://` or `https://` before it; the default is HTTPS. */
      repository: withExample(
        z.string().regex(
          // restic reads whatever begins with "s3:http" as a URL.
          /^s3:(https?:\/\/|\/\/|(?!http))[^/\s@]+\/[a-z0-9.-]{3,63}(\/[A-Za-z0-9._-]+)*\/?$/,
          "must be s3:host[:port]/bucket[/path] or s3:http(s)://host[:port]/bucket[/path], without credentials",
        ),
        "s3:https://s3.example.com/gvfx-backups/production",
      ),
      region: withExample(z.string().regex(/^[a-z0-9-]+$/, "must be the name of a region"), "us-east-1"),
    })
    .optional(),
  /** Receives a request after each successful run: expect one per interval. When requests stop, its alarm depends on nothing here. */
  deadManUrl: urlOrSecret("https://alerts.example.com/heartbeat/gvfx-backup", "BACKUP_DEAD_MAN_URL").optional(),
  /** Snapshots of the clusters below, beside Nomad's, which every backup holds. */
  clusterSnapshots: z.strictObject({
    /** Needs the secret CONSUL_SNAPSHOT_TOKEN, a token that may write Consul's ACLs: Consul gives its snapshot to no other token. */
    consul: z.discriminatedUnion("permitted", [
      z.strictObject({ permitted: z.literal(true) }),
      refused("its snapshot needs a token that could do anything"),
    ]),
    /** Only for a Vault with integrated storage. `authority` is the CA of Vault's certificate, unless that is public. Left out: no snapshot of Vault. */
    vault: z
      .discriminatedUnion("permitted", [
        z.strictObject({ permitted: z.literal(true), authority: authoritySchema.optional() }),
        refused("Vault's storage is Consul's"),
      ])
      .optional(),
  }),
});
