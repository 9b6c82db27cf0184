/** Backups that each earlier release's own jobs have written, restored and continued by this one. */
import { createHash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { walArguments } from "../../../constructs/jobs/postgres";
import { SERVER_IDENTITY_SQL, TABLE_FINGERPRINTS_SQL } from "../../../contracts/fingerprint-sql";
import { parseFingerprint, type TableFingerprint } from "../../../runtime/restore/fingerprint";
import { environment } from "../../jobs/support/example-environment";
import { historySkipReason, RELEASES } from "../../support/releases";
import { PostgresServer } from "../backup/support/postgres-server";
import { ServicesDouble } from "../backup/support/services-double";
import { runRehearsalJob } from "../rehearsal/support/rehearsal-job";
import { BACKUP_PASSWORD, BackupJobs, CHECKOUT, extractRelease } from "./support/released-jobs";
import { at, missing, restore, useNodes } from "./support/stream-fixture";

/** The releases whose backups do not record the Postgres image. */
const WITHOUT_IMAGE = ["10bdb83", "6530c7e", "4f862bd"];
const MODEL = "a model";
const SCHEMA = `
CREATE TABLE tables AS SELECT '_storage' AS name, 1 AS number, 1 AS relation;
CREATE TABLE documents_1 (id text PRIMARY KEY, creation_time float8, doc json);
INSERT INTO documents_1 VALUES ('model', 0, '${JSON.stringify({
  storageKey: "model",
  sha256: createHash("sha256").update(MODEL).digest("base64"),
  size: MODEL.length,
})}');`;

for (const release of RELEASES) {
  const skipped = missing || historySkipReason(release);
  (skipped ? describe.skip : describe)(`a backup of release ${release}${skipped}`, () => {
    const services = new ServicesDouble();
    let postgres: PostgresServer;
    let jobs: BackupJobs | undefined;
    /** The options that select the release's last recovery point, and the app's tables at that point. */
    let released: { readonly options: string[]; readonly tables: readonly TableFingerprint[] };

    afterAll(async () => {
      await jobs?.stop();
      await Promise.all([postgres?.destroy(), services.stop()]);
    });
    useNodes();

    /** Adds 100 orders. @returns the hashes of the app's tables */
    function placeOrders(): readonly TableFingerprint[] {
      postgres.sql("INSERT INTO orders (note) SELECT 'ünï ' || random() FROM generate_series(1, 100)", "gvfx");
      const lines = [SERVER_IDENTITY_SQL, TABLE_FINGERPRINTS_SQL].map((sql) => postgres.script(sql, "gvfx"));
      return parseFingerprint(lines.join("\n").split("\n")).tables;
    }

    async function expectRestored(options: readonly string[], tables: readonly TableFingerprint[]) {
      const { code, report, errors } = await restore(...options);
      expect({ code, errors, problems: report.problems }).toEqual({ code: 0, errors: "", problems: [] });
      expect(report).toMatchObject({ verdict: "proven", references: 1, tables: expect.arrayContaining([...tables]) });
      return report;
    }

    beforeAll(async () => {
      await services.start();
      services.buckets.set("convex-files", [{ key: "i/model", id: "1", at: "2021-01-01T00:00:00Z", body: MODEL }]);
      services.buckets.set("convex-modules", []);
      postgres = await PostgresServer.create(walArguments(environment.dataPlane.backup.maxSlotWal));
      postgres.createRoles({ CONVEX_DB_PASSWORD: "c", APP_DB_PASSWORD: "a", BACKUP_DB_PASSWORD: BACKUP_PASSWORD });
      postgres.sql(SCHEMA, "tv_goldviewfx");
      postgres.sql("CREATE TABLE orders (id serial PRIMARY KEY, note text UNIQUE)", "gvfx");
      jobs = new BackupJobs(extractRelease(release), postgres, services.url);
      const tables = placeOrders();
      released = { tables, options: ["--snapshot", await jobs.backUp()] };
      if (jobs.hasStream) {
        const streamed = placeOrders();
        await pause(10);
        released = { tables: streamed, options: ["--time", new Date().toISOString()] };
        await jobs.backUp();
      }
      await jobs.stop();
      expect(released.tables).toMatchObject([{ rows: jobs.hasStream ? 200 : 100 }]);
    }, 300_000);

    test("a backup made by the earlier release passes the current release's restore rehearsal job", async () => {
      expect(await runRehearsalJob(at("backups"), services.url)).toMatchObject({ repository: "local" });
      expect(Object.keys(services.variable!.Items).sort()).toEqual([
        "localLastSuccess",
        "localRecoveryPoint",
        "localSeconds",
      ]);
    });

    test("the earlier release's backup and later writes both restore exactly after the current release has backed up to the same repository", async () => {
      const tables = placeOrders();
      jobs = new BackupJobs(CHECKOUT, postgres, services.url);
      await jobs.backUp();
      await jobs.stop();

      const { warnings } = await expectRestored(released.options, released.tables);
      expect(warnings.join("\n").includes("matched by PG_VERSION")).toBe(WITHOUT_IMAGE.includes(release));
      await expectRestored([], tables);
    }, 300_000);
  });
}
