/**
 * Backups by the job, and restores by the commands: rehearsed, in place, and of files deleted while a row still
 * referenced them.
 */
import { AwsClient } from "aws4fetch";
import { kvPaths } from "../../contracts/kv";
import { CONVEX_BUCKETS, JOBS, listAppDataWriterJobs, serviceName } from "../../contracts/services";
import { quoteShellWord } from "../../contracts/shell";
import { Duration } from "../../contracts/units";
import { request } from "../../scripts/systems/http";
import type { RestoreReport } from "../../scripts/data/restore/actions/report";
import { describeUnless } from "../systems/terraform/support/terraform";
import { A_BACKUP, awaitStream, backup, baseBackup, streamStatus, type Fingerprint } from "./support/backups";
import { callConvex, readFile } from "./support/convex-writer";
import { HaltScenario } from "./support/halt-scenario";
import {
  access,
  requestApp,
  requestConsul,
  eventually,
  environment,
  gvfxData,
  gvfxLab,
  gvfxLease,
  inMachine,
  LAB,
  OPERATOR,
  dataTestsMissing,
  namespace,
  nomadJson,
  query,
  running,
} from "./support/lab-fixture";
import { readAlerts } from "./support/received-alerts";
import { restoreOperator, tableHashes } from "./support/runbook-data-node";

/** Target recovery point of gvfx-backup, and therefore of the off-site copy. */
const RECOVERY_POINT_GOAL = Duration.minutes(15);
const { workerOwner } = kvPaths(namespace);
const FILES = CONVEX_BUCKETS.S3_STORAGE_FILES_BUCKET;
/** Stands in for a model artefact. */
const MODEL = "weights of a model";
const OBJECTSTORE = `http://${environment.nodes.find(({ name }) => name === environment.dataPlane.node)!.tailnetAddress}:${environment.ports.objectstore}`;
/** Number of concurrent writers that store and delete files. */
const WRITERS = 4;
const FILES_AT_ONCE = 20;

const json = async <T>(args: readonly string[], accept?: readonly number[]): Promise<T> =>
  JSON.parse((await gvfxData([...args, "--json"], accept)).output) as T;

async function secret(path: string): Promise<Readonly<Record<string, string>>> {
  const vault = access().vault!;
  const answer = await request(`${vault.address}/v1/${environment.vault!.kvMount}/data/${path}`, {
    ca: vault.caPem,
    headers: { "x-vault-token": vault.token },
  });
  return (JSON.parse(answer.text) as { data: { data: Record<string, string> } }).data.data;
}

async function startAndResume(): Promise<void> {
  await gvfxData(["restore", "--start"]);
  await new HaltScenario().gvfx("trading resume --accept-unmatched-positions");
}

const countTrades = async (): Promise<number> => Number((await requestApp("SELECT count(*) FROM bingx_trades"))[0]);

describeUnless(dataTestsMissing(), "backup and restore", () => {
  let mark: string;
  /** The second test's restore point. A later one may already include the deletions made here. */
  let taken: string;
  let file: string;

  beforeAll(async () => {
    // Stops the worker, so that a restore can be compared row by row.
    await requestConsul(`/v1/kv/${workerOwner}`, { method: "PUT", body: "nobody" });
    await eventually(60, async () => expect((await gvfxLease<{ holder?: unknown }>("status")).exit).toBe(1));
    mark = new Date().toISOString();
    file = (
      await callConvex<{ storageId: string }>("action", "storage:storeTextFile", {
        content: MODEL,
        contentType: "text/plain",
      })
    ).storageId;
  }, 120_000);
  afterAll(async () => {
    await gvfxData(["restore", "--start"], [0, 1, 2]);
    await new HaltScenario().gvfx("trading resume --accept-unmatched-positions", [0, 1, 3, 4]);
    await gvfxData(["restore", "--discard-old", "--confirm", "lab"], [0, 1, 2]);
    await requestConsul(`/v1/kv/${workerOwner}`, { method: "PUT", body: "nomad" });
    await eventually(120, async () => expect((await gvfxLease<{ healthy: boolean }>("status")).healthy).toBe(true));
    await eventually(120, async () => void (await gvfxLab("status")));
  }, 300_000);

  test("Convex's object store credentials can delete an object, but cannot delete its earlier versions", async () => {
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY } = await secret("data/objectstore-convex");
    const store = new AwsClient({
      accessKeyId: AWS_ACCESS_KEY_ID,
      secretAccessKey: AWS_SECRET_ACCESS_KEY,
      service: "s3",
      region: "us-east-1",
    });
    const url = `${OBJECTSTORE}/${FILES}/e2e-undeletable`;
    // Sends the request from a node, because only nodes reach the object store.
    const ask = async (method: string, of = url): Promise<string[]> => {
      const { headers } = await store.sign(of, { method, ...(method === "PUT" ? { body: "kept" } : {}) });
      const given = [...headers].flatMap(([name, value]) => ["--header", `${name}: ${value}`]);
      const outputOptions = [
        "--silent",
        "--output",
        "/dev/null",
        "--write-out",
        "%{http_code} %header{x-amz-version-id}",
      ];
      const body = method === "PUT" ? ["--data-binary", "kept"] : [];
      const { output } = await inMachine(
        "server-2",
        "curl",
        "--request",
        method,
        ...outputOptions,
        ...given,
        ...body,
        of,
      );
      return output.trim().split(" ");
    };
    const [stored, version] = await ask("PUT");
    expect([stored, version]).toEqual(["200", expect.stringMatching(/./)]);
    expect(await ask("DELETE")).toEqual(["204", expect.any(String)]);
    expect((await ask("GET"))[0]).toBe("404");
    expect((await ask("DELETE", `${url}?versionId=${version}`))[0]).toBe("403");
  });

  test(
    "a backup includes the Nomad, Consul and Vault snapshots and just-deleted objects, and its age appears in the guardian job's metrics",
    async () => {
      const written = await baseBackup();
      expect(written.warning).toBeUndefined();
      const { points } = await json<{
        points: readonly {
          readonly id: string;
          readonly manifest: {
            readonly objects: Readonly<Record<string, { readonly deletedSinceStart: number }>>;
            readonly cluster: unknown;
          };
        }[];
      }>(["backups"]);
      const [newest] = points;
      expect(newest.id.startsWith(written.snapshot)).toBe(true);
      expect(newest.manifest.objects[FILES].deletedSinceStart).toBeGreaterThanOrEqual(1);
      expect(JSON.stringify(newest.manifest.cluster)).toMatch(/nomad.*consul.*vault/);
      taken = written.snapshot;
      const [{ ServiceAddress, ServicePort }] = JSON.parse(
        (await requestConsul(`/v1/catalog/service/${serviceName("guardian")}`)).text,
      ) as readonly { readonly ServiceAddress: string; readonly ServicePort: number }[];
      await eventually(90, async () => {
        const { output } = await inMachine(
          OPERATOR,
          "curl",
          "--silent",
          "--fail",
          `http://${ServiceAddress}:${ServicePort}/metrics`,
        );
        expect(Number(/^gvfx_backup_age_seconds(?:\{[^}]*\})? (\S+)$/m.exec(output)?.[1])).toBeLessThan(
          RECOVERY_POINT_GOAL.seconds,
        );
      });
    },
    A_BACKUP * 2_000,
  );

  test("a restore rehearsal verifies the newest backup, and leaves no temporary files on the backup node", async () => {
    const report = await json<RestoreReport>(["restore", "--rehearse"]);
    process.stderr.write(
      `rehearsal: recovery point ${report.recoveryPointAgeSeconds} s old, recovery time ${report.recoverySeconds} s\n`,
    );
    expect([report.verdict, report.problems]).toEqual(["proven", []]);
    expect(report.recoveryPointAgeSeconds).toBeLessThanOrEqual(10);
    const backups = environment.nodes.find(({ name }) => name !== environment.dataPlane.node)!;
    expect(
      (
        await inMachine(backups.name, "sh", "-c", `ls -d ${backups.volumesRoot}/gvfx-restore-* 2>/dev/null | wc -l`)
      ).output.trim(),
    ).toBe("0");
  }, 300_000);

  test("after rows and a file are deleted by mistake, an in-place restore brings them back, and the tables' checksums match the originals", async () => {
    const [trades, before] = [await countTrades(), await json<Fingerprint>(["fingerprint"])];
    expect(trades).toBeGreaterThan(0);
    const gone = await query<{ data: readonly { readonly id: string }[] }>("data:query", {
      table: "ingestion_runs",
      filters: [{ field: "started_at", op: "lte", value: mark }],
      select: ["id"],
      limit: 5,
    });
    await callConvex("mutation", "data:write", {
      table: "ingestion_runs",
      action: "delete",
      filters: [{ field: "id", op: "in", value: gone.data.map(({ id }) => id) }],
    });
    await callConvex("mutation", "storage:deleteFile", { storageId: file });
    expect(await readFile(file)).toBeUndefined();
    expect(await json<Fingerprint>(["fingerprint"])).not.toEqual(before);

    const report = await json<RestoreReport>(["restore", "--in-place", "--snapshot", taken, "--confirm", "lab"]);
    process.stderr.write(`in place: recovery time ${report.recoverySeconds} s\n`);
    expect([report.verdict, report.problems]).toEqual(["proven", []]);
    expect(report.references).toBeGreaterThan(0);
    await eventually(60, async () => expect(await countTrades()).toBe(trades));
    const after = await json<Fingerprint>(["fingerprint"]);
    expect(after.convex).toEqual(before.convex);
    expect(report.convex).toEqual(before.convex);
    expect(await readFile(file)).toBe(MODEL);

    // The trading jobs stay stopped until the operator starts them.
    const appIsStopped = async () =>
      Promise.all(
        listAppDataWriterJobs({}).map(
          async (id) => (await nomadJson<{ readonly Stop: boolean }>(`/v1/job/${id}?namespace=${namespace}`)).Stop,
        ),
      );
    expect(await appIsStopped()).toEqual([true, true]);
    expect(report.next.join("\n")).toMatch(/data restore --start/);
    await startAndResume();
    expect(await appIsStopped()).toEqual([false, false]);
  }, 600_000);

  test("the restore-in-place runbook recovers a dropped table, as it was at a chosen time", async () => {
    await awaitStream();
    const [stream, began] = [(await streamStatus()).stream, new Date()];
    await requestApp("CREATE TABLE dropped AS SELECT n FROM generate_series(1, 1000) AS n");
    // The last row is committed two seconds before the drop.
    const [secondBefore] = await requestApp(`BEGIN; INSERT INTO dropped VALUES (1001); COMMIT;
      BEGIN; SELECT FROM pg_sleep(2); DROP TABLE dropped; SELECT clock_timestamp() - interval '1 second'; COMMIT;
      CREATE TABLE later ()`).then((lines) => lines.filter((line) => /^\d{4}-/.test(line)));
    await awaitStream();

    const restoreTo = (time: string) => ["restore", "--in-place", "--time", time, "--confirm", "lab"];
    const before = await running(JOBS.api);
    expect(before).not.toEqual([]);
    for (const refused of [secondBefore.replace(/\+00$/, ""), "2020-01-01T00:00:00Z"])
      expect((await gvfxData(restoreTo(refused), [1, 2])).said).toContain("Fix:");
    expect((await running(JOBS.api)).map(({ ID }) => ID)).toEqual(before.map(({ ID }) => ID));

    const operator = await restoreOperator(LAB);
    const page = operator.read("restore-in-place");
    const values = { [page.exampleTime]: quoteShellWord(secondBefore) };
    await operator.runAll(page.check, { values });
    const restored = tableHashes(await operator.follow(page.restore, { values }));
    expect(restored).not.toEqual([]);
    expect(tableHashes(await operator.run(page.fingerprint))).toEqual(expect.arrayContaining(restored));
    await operator.follow(operator.read("resume-trading").action);
    expect(await requestApp("SELECT count(*), max(n), to_regclass('later') FROM dropped")).toEqual(["1001|1001|"]);
    await requestApp("DROP TABLE dropped");

    // The restored history gets a stream and a base backup of its own, without a page.
    await awaitStream({ other: stream });
    expect((await readAlerts(began)).filter(({ summary }) => /WAL chain/i.test(summary))).toEqual([]);
  }, 900_000);

  test(
    "a backup taken at a random moment, while files are stored and deleted, has every file that its rows reference",
    async () => {
      const over = new AbortController();
      const kept: string[] = [];
      const counted = { stored: 0, deleted: 0 };
      // Files live for a few seconds, so at any moment some are new and some were just deleted.
      const writer = async (name: number): Promise<void> => {
        while (!over.signal.aborted) {
          kept.push(
            (
              await callConvex<{ storageId: string }>("action", "storage:storeTextFile", {
                content: `${MODEL} ${name} ${(counted.stored += 1)}`,
                contentType: "text/plain",
              })
            ).storageId,
          );
          if (kept.length <= FILES_AT_ONCE) continue;
          await callConvex("mutation", "storage:deleteFile", { storageId: kept.shift()! });
          counted.deleted += 1;
        }
      };
      const writers = Promise.all(Array.from({ length: WRITERS }, (_, name) => writer(name)));
      let report: RestoreReport;
      try {
        await new Promise((done) => setTimeout(done, 2_000 + Math.random() * 10_000));
        await backup();
        report = await json<RestoreReport>(["restore", "--rehearse"]);
      } finally {
        over.abort();
        await writers;
        for (const storageId of kept) await callConvex("mutation", "storage:deleteFile", { storageId });
      }
      process.stderr.write(
        `under load: ${counted.stored} files stored, ${counted.deleted} deleted, ${report.references} references restored\n`,
      );
      expect([report.verdict, report.problems]).toEqual(["proven", []]);
      expect(report.references).toBeGreaterThanOrEqual(FILES_AT_ONCE);
      expect(counted.deleted).toBeGreaterThan(100);
    },
    A_BACKUP * 4_000,
  );
});
