/** The backup job. __tests__/data/backup runs what it delivers. */
import { spawnSync } from "node:child_process";
import { jobViolations } from "../../constructs/guardrails/rules";
import { backupStreamJob } from "../../constructs/jobs/backup-stream";
import { backupJob } from "../../constructs/jobs/backup";
import { POSTGRES_BASE_BACKUP_SCRIPT, RESTIC_SCRIPT } from "../../constructs/jobs/backup-scripts";
import { deployTimeout } from "../../constructs/nomad/job";
import { renderJob } from "../../constructs/nomad/render";
import { BACKUP_PATHS, BACKUP_RUN_DATA_FOLDER } from "../../contracts/backup";
import { convertIntervalToCron } from "../../contracts/schedule";
import { CONVEX_BUCKETS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { parseEnvironment } from "../../environments/parse";
import { backupSchema } from "../../environments/schema/backup";
import { production } from "../../environments/example";
import { environment, pinned } from "./support/example-environment";

const job = renderJob(backupJob(environment, pinned));
const [group] = job.TaskGroups;
const task = (name: string) => group.Tasks.find(({ Name }) => Name === name)!;
interface Settings {
  readonly buckets: readonly string[];
  readonly clusterSnapshots: unknown;
}
const settings = ({ Templates } = task("collect")) =>
  JSON.parse(Templates!.find(({ DestPath }) => DestPath === "local/settings.json")!.EmbeddedTmpl) as Settings;

describe("the backup job", () => {
  test("is a batch job that runs every ten minutes, never twice at once", () => {
    expect(job).toMatchObject({
      Type: "batch",
      Periodic: { Enabled: true, Specs: ["*/10 * * * *"], SpecType: "cron", ProhibitOverlap: true, TimeZone: "UTC" },
    });
    expect(group).toMatchObject({
      Count: 1,
      Services: [],
      RestartPolicy: { Mode: "fail" },
      ReschedulePolicy: { Unlimited: false, Attempts: 0 },
    });
    for (const field of ["Update", "Migrate", "Disconnect", "Scaling", "Spreads"])
      expect(group).not.toHaveProperty(field);
    expect(jobViolations(job)).toEqual([]);
  });

  test.each(["server-1", "server-2"])(
    "prefers the other app node when the data node is %s, but may run on either",
    (node) => {
      const [{ Constraints, Affinities, Volumes }] = renderJob(
        backupJob(parseEnvironment("moved", { ...production, dataPlane: { ...production.dataPlane, node } }), pinned),
      ).TaskGroups;
      expect(Affinities).toEqual([{ LTarget: "${node.unique.name}", Operand: "=", RTarget: node, Weight: -100 }]);
      expect(JSON.stringify(Constraints)).not.toContain(node);
      expect(Volumes).toEqual({ backups: { Name: "backups", Type: "host", Source: "gvfx-backup", ReadOnly: false } });
      expect(group.Tasks.filter(({ VolumeMounts }) => VolumeMounts).map(({ Name }) => Name)).toEqual([
        "restic",
        "report",
      ]);
    },
  );

  test("the database and collect tasks run beside restic, and their temporary files are removed afterwards, whatever the outcome", () => {
    expect(Object.fromEntries(group.Tasks.map(({ Name, Lifecycle }) => [Name, Lifecycle?.Hook ?? "main"]))).toEqual({
      database: "poststart",
      collect: "poststart",
      restic: "main",
      report: "prestart",
      clean: "poststop",
    });
    const copies = [BACKUP_PATHS.postgres, BACKUP_PATHS.objects, BACKUP_PATHS.inventory, BACKUP_PATHS.cluster];
    expect(task("clean").Config.entrypoint).toEqual([
      "/bin/rm",
      "-rf",
      ...copies,
      `${BACKUP_RUN_DATA_FOLDER}/nomad.snap`,
    ]);
    for (const path of [...copies, BACKUP_PATHS.manifest])
      expect(RESTIC_SCRIPT).toContain(`"${path.replace(BACKUP_RUN_DATA_FOLDER, "$data")}"`);
  });

  test("gives restic a time limit of 9 minutes, less than the backup interval, and passes the tasks the disk space to keep free", () => {
    expect(task("restic").Env).toMatchObject({
      RUN_SECONDS: "540",
      RESERVE_MIB: "2048",
      DATA_NODE_RESERVE_MIB: "6144",
    });
    expect(task("database").Env).toMatchObject({ AWAIT_PLAN: "yes" });
    expect(settings()).toMatchObject({ reserveBytes: 2 * 2 ** 30, dataNode: "server-1" });
  });

  test("limits restic's Go heap to 75% of the task's memory, and restic to two cores", () => {
    const { Env, Resources } = task("restic");
    expect(Env).toMatchObject({ GOMEMLIMIT: `${Resources.MemoryMB * 0.75}MiB`, GOMAXPROCS: "2" });
  });

  test("backs up the whole Postgres server and every Convex bucket except those for exports and import uploads", () => {
    expect(task("database").Env).toMatchObject({
      POSTGRES_SERVER: "host=gvfx-postgres.service.consul port=5432 user=gvfx_backup",
    });
    expect(settings().buckets).toEqual(["convex-files", "convex-modules", "convex-search"]);
    const stream = JSON.stringify(backupStreamJob(environment, pinned));
    expect(
      Object.values(CONVEX_BUCKETS)
        .filter((bucket) => stream.includes(bucket))
        .sort(),
    ).toEqual(settings().buckets);
  });

  test("lets each task read only its own secrets, and delivers the backup encryption key as a file with mode 0600", () => {
    const reads = (name: string) =>
      [
        ...(task(name).Templates ?? [])
          .map((t) => t.EmbeddedTmpl)
          .join()
          .matchAll(/with secret "([^"]+)"/g),
      ].map(([, path]) => path);
    expect(Object.fromEntries(group.Tasks.map(({ Name }) => [Name, reads(Name)]))).toEqual({
      database: ["gvfx/data/data/postgres-backup"],
      collect: ["gvfx/data/data/objectstore-backup"],
      restic: ["gvfx/data/ops/backup", "gvfx/data/ops/backup", "gvfx/data/ops/backup-access"],
      report: ["gvfx/data/ops/alert"],
      clean: [],
    });
    expect(task("clean").Vault).toBeUndefined();
    for (const file of ["secrets/backup-key", "secrets/backup-key-before"]) {
      const key = task("restic").Templates!.find(({ DestPath }) => DestPath === file)!;
      expect(key).toMatchObject({ Envvars: false, Perms: "0600" });
    }
    expect(task("restic").Env).toMatchObject({ RESTIC_PASSWORD_FILE: "/secrets/backup-key" });
  });

  test("has only the 5-minute base timeout in terraform apply, because a batch job has no Nomad deployment to wait for", () => {
    expect(deployTimeout(backupJob(environment, pinned)).toString()).toBe("5m");
  });
});

test.each<[string, string | RegExp]>([
  ["5m", "*/5 * * * *"],
  ["30m", "*/30 * * * *"],
  ["1h", "0 */1 * * *"],
  ["6h", "0 */6 * * *"],
  ["24h", "0 0 * * *"],
  ["7m", /divides neither/],
  ["90m", /divides neither/],
  ["36h", /divides neither/],
  ["90s", /divides neither/],
  ["0s", /divides neither/],
])("converts the interval %s to cron, or rejects it: %s", (interval, expected) => {
  const cron = () => convertIntervalToCron(Duration.parse(interval));
  if (typeof expected === "string") expect(cron()).toBe(expected);
  else expect(cron).toThrow(expected);
});

test.each([
  ["database", "bash", POSTGRES_BASE_BACKUP_SCRIPT],
  ["restic", "sh", RESTIC_SCRIPT],
])("the script of the backup's %s task has valid shell syntax", (_name, shell, text) => {
  expect(spawnSync(shell, ["-n"], { input: text, encoding: "utf8" })).toMatchObject({ status: 0, stderr: "" });
});

describe("settings from the environment", () => {
  const other = (backup: object) =>
    renderJob(
      backupJob(
        parseEnvironment("other", {
          ...production,
          dataPlane: { ...production.dataPlane, backup: { ...production.dataPlane.backup, ...backup } },
        }),
        pinned,
      ),
    ).TaskGroups[0].Tasks;
  const ca = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n";

  test("without an S3 repository, the restic task gets no S3 settings for an off-site copy", () => {
    const restic = other({ s3: undefined }).find(({ Name }) => Name === "restic")!;
    expect(Object.keys(restic.Env!).filter((name) => name.startsWith("S3_"))).toEqual([]);
    expect(task("restic").Env).toMatchObject({
      S3_REPOSITORY: "s3:https://s3.example.com/gvfx-backups/production",
      S3_REGION: "eu-central-1",
    });
  });

  test("the environment's upload limit reaches restic", () => {
    const s3 = { repository: "s3:https://s3.example.com/backups", region: "us-east-1", uploadPerSecond: "2MiB" };
    expect(other({ s3 }).find(({ Name }) => Name === "restic")!.Env).toMatchObject({ S3_UPLOAD_KIB: "2048" });
    expect(() => other({ s3: { ...s3, uploadPerSecond: "8KiB" } })).toThrow("at least 256KiB");
  });

  test("only the task that takes Vault's snapshot gets a Vault token, and only if the environment permits it", () => {
    expect(group.Tasks.filter(({ Vault }) => Vault?.Env).map(({ Name }) => Name)).toEqual([]);
    const tasks = other({
      clusterSnapshots: { consul: { permitted: true }, vault: { permitted: true, ca: { pem: ca } } },
    });
    expect(tasks.filter(({ Vault }) => Vault?.Env).map(({ Name }) => Name)).toEqual(["collect"]);
    const collect = tasks.find(({ Name }) => Name === "collect")!;
    expect(settings(collect).clusterSnapshots).toEqual({
      consul: { permitted: true },
      vault: { permitted: true, address: "https://100.64.0.21:8200", caFile: "/local/vault-ca.pem" },
    });
    expect(collect.Templates!.find(({ DestPath }) => DestPath === "local/vault-ca.pem")?.EmbeddedTmpl).toBe(ca);
    expect(JSON.stringify(collect.Templates)).toContain("CONSUL_SNAPSHOT_TOKEN");
    expect(JSON.stringify(task("collect").Templates)).not.toContain("CONSUL_SNAPSHOT_TOKEN={{");
  });

  test.each<[string, object, RegExp]>([
    [
      "an alert that one failed run would raise",
      { lateAfter: "20m" },
      /lateAfter: 20m is shorter than twice the interval 10m plus 10m for a run/,
    ],
    [
      "a retention that MinIO cannot count",
      { objectRetention: "36h" },
      /objectRetention: 36h is not a whole number of days/,
    ],
    ["none at all", { objectRetention: "0s" }, /objectRetention: 0s is not a whole number/],
    ["checks more often than runs", { checkEvery: "5m" }, /checkEvery: 5m is shorter than the interval/],
    [
      "credentials in the address",
      { s3: { repository: "s3:https://key:secret@s3.example.com/bucket", region: "x" } },
      /s3\.repository: must be .* without credentials/,
    ],
    [
      "a lab's file elsewhere",
      { clusterSnapshots: { consul: { permitted: true }, vault: { permitted: true, ca: { file: "x.pem" } } } },
      /ca\.file: is not allowed for real machines/,
    ],
    [
      "a refusal without a reason",
      { clusterSnapshots: { consul: { permitted: true }, vault: { permitted: false } } },
      /clusterSnapshots\.vault\.reason: is missing/,
    ],
  ])("backup settings are rejected with an explanation for this defect: %s", (_what, backup, message) => {
    expect(() => other(backup)).toThrow(message);
  });
});

test.each([
  ["s3:s3.example.com/backups", true],
  ["s3:minio.example.com:9000/backups/gvfx/production", true],
  ["s3://s3.example.com/backups/", true],
  ["s3:http://127.0.0.1:9000/backups", true],
  ["s3:https://s3.example.com/backups/production", true],
  ["s3:s3.example.com", false],
  ["s3:https://backups", false],
  ["s3:httpstore.example.com/backups", false],
  ["s3:key:secret@s3.example.com/backups", false],
  ["s3.example.com/backups", false],
])("validation of the S3 backup repository URL %s returns success = %s", (repository, accepted) => {
  expect(backupSchema.shape.s3.safeParse({ repository, region: "us-east-1" }).success).toBe(accepted);
});
