/** Tests failed backups, full disks, old images and expired certificates. */
import { setTimeout as sleep } from "node:timers/promises";
import { buildMarketDataTrimJob } from "../../constructs/jobs/trim";
import { renderJob } from "../../constructs/nomad/render";
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import { DISK_USAGE_VARIABLE } from "../../contracts/disk-usage";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { readEnvironmentImageLock } from "../../environments/files";
import { getBackupNode } from "../../environments/schema";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream, backup, backupStatus, rehearse, streamStatus } from "./support/backups";
import { expireCertificates, setRecordedExpiry } from "./support/expired-certificates";
import {
  allocations,
  requestApp,
  requestNomad,
  dataTestsMissing,
  environment,
  eventually,
  inMachine,
  LAB,
  namespace,
  nomadJson,
  running,
} from "./support/lab-fixture";
import { expectAlert, readAlerts } from "./support/received-alerts";
import { Operator } from "./support/runbook";
import { GVFX } from "./support/runbook-text";
import { check } from "./support/sequence";

const dataNode = environment.dataPlane.node;
const { name: backupNode, volumesRoot } = getBackupNode(environment);
const VOLUME = `${volumesRoot}/${JOBS.backup}`;
const operator = new Operator(LAB);
const STREAM_PAGE = { page: "backup-stream", severity: "critical" };

const sh = async (node: string, script: string) => (await inMachine(node, "sh", "-ec", script)).output.trim();
const unhealthyStatus = async () => (await operator.run(`${GVFX} status`, { accept: [1] })).replace(/\s+/g, " ");
const put = async (path: string, body?: object) =>
  expect(await requestNomad(`/v1/${path}?namespace=${namespace}`, { method: "PUT", body })).toMatchObject({
    status: 200,
  });

describeUnless(dataTestsMissing(), "an unattended platform", () => {
  beforeAll(async () => {
    await requestApp("DROP TABLE IF EXISTS kept; CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n");
    await awaitStream();
  });

  check(
    "a corrupted byte in a Postgres table file fails the backup, and the critical alert names the file",
    10,
    async () => {
      await requestApp("CREATE TABLE damaged WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 100)");
      await requestApp("CHECKPOINT");
      const [file] = await requestApp("SELECT pg_relation_filepath('damaged')");
      const since = new Date();
      try {
        await sh(
          dataNode,
          `printf X | dd of=${volumesRoot}/${JOBS.postgres}/pgdata/${file} bs=1 seek=8000 conv=notrunc`,
        );
        await sh(backupNode, `touch ${VOLUME}/base-due`);
        await put(`job/${JOBS.backup}/periodic/force`);
        await expectAlert(since, 300, {
          page: "backup:failed",
          severity: "critical",
          summary: expect.stringContaining(file),
        });
        expect(await unhealthyStatus()).toContain(file);
        expect(await operator.run(`${GVFX} logs backup`)).toContain(file);
      } finally {
        await requestApp("DROP TABLE damaged");
        await sh(backupNode, `rm -f ${VOLUME}/base-due`);
      }
      await backup();
      await expectAlert(since, 600, { page: "backup:failed", change: "resolved" });
      expect(
        (await readAlerts(since)).filter(({ severity, kind }) => severity === "critical" && /backup|run/.test(kind)),
      ).toHaveLength(1);
    },
  );

  check("a failed restore rehearsal sends a critical alert with the cause", 12, async () => {
    const since = new Date();
    await sh(backupNode, `mv ${VOLUME}/restic/data ${VOLUME}/hidden; mkdir ${VOLUME}/restic/data`);
    try {
      await rehearse(["local"], 240);
    } finally {
      await sh(backupNode, `cp -al ${VOLUME}/hidden/. ${VOLUME}/restic/data; rm -r ${VOLUME}/hidden`);
    }
    await expectAlert(since, 300, {
      page: "storage:local",
      severity: "critical",
      summary: expect.stringContaining("cannot be restored"),
    });
    expect(await unhealthyStatus()).toContain("cannot be restored");
    await rehearse(["local"]);
    await expectAlert(since, 660, { page: "storage:local", change: "resolved" });
  });

  check(
    "gvfx-image-gc removes an image unused for a week from a node's Docker, and keeps all other images",
    3,
    async () => {
      expect(await sh(backupNode, "systemctl is-active gvfx-image-gc")).toBe("active");
      // Pretend that an image that only the data node runs was used here once, a week ago.
      const image = `${environment.images.convex}@${readEnvironmentImageLock(environment).convex.digest}`;
      const id = await sh(backupNode, `docker image inspect --format '{{.Id}}' ${image}`);
      const list = async () => (await sh(backupNode, "docker image ls --quiet --no-trunc")).split("\n");
      const before = await list();
      await sh(
        backupNode,
        `cd "$(mktemp -d)"; cp -a /var/lib/gvfx-image-gc/. .; ls last | grep -q .
      touch -d '7 days ago' first/${id.slice(7)} last/${id.slice(7)}; rm -f foreign/*; gvfx-image-gc . ${namespace} 1`,
      );
      expect((await list()).sort()).toEqual(before.filter((other) => other !== id).sort());
      await sh(backupNode, `docker pull ${image}`);
    },
  );

  check(
    "the trim job, with its own workload identity, deletes market data older than the retention period",
    3,
    async () => {
      const countOld = () => requestApp("SELECT count(*) FROM bingx_tickers WHERE captured_at < '2001-01-01'");
      await requestApp(
        "UPDATE bingx_tickers SET captured_at = '2000-01-01' WHERE ctid = (SELECT min(ctid) FROM bingx_tickers)",
      );
      expect(await countOld()).toEqual(["1"]);
      await put("jobs", {
        Job: renderJob(
          buildMarketDataTrimJob(
            { ...environment, marketDataRetention: Duration.days(30) },
            readEnvironmentImageLock(environment),
          ),
        ),
      });
      try {
        await put(`job/${JOBS.trim}/periodic/force`);
        await eventually(90, async () =>
          expect((await allocations()).filter(({ JobID }) => JobID.startsWith(JOBS.trim))).toMatchObject([
            { ClientStatus: "complete" },
          ]),
        );
        expect(await countOld()).toEqual(["0"]);
      } finally {
        await operator.run(`eval "$(${GVFX} open --env)"; nomad job stop -purge -detach ${JOBS.trim}`);
      }
    },
  );

  check(
    "a stalled backup stream, a late backup, a full disk and a broken WAL chain each send an alert",
    12,
    async () => {
      const since = new Date();
      const [[{ ID }], { stream }] = await Promise.all([running(JOBS.backupStream), streamStatus()]);
      const docker = (action: string, task: string) => sh(backupNode, `docker ${action} ${task}-${ID}`);
      const { Items: disks } = await nomadJson<{ Items: { data: string } }>(
        `/v1/var/${DISK_USAGE_VARIABLE}?namespace=${namespace}`,
      );
      await Promise.all([docker("pause", "wal"), docker("pause", "mirror")]);
      try {
        // These two reports are forged.
        const data = JSON.stringify({ ...JSON.parse(disks.data), freeBytes: 1 });
        await put(`var/${DISK_USAGE_VARIABLE}`, { Items: { ...disks, data } });
        await put(`var/${BACKUP_STATUS_VARIABLE}`, {
          Items: { ...(await backupStatus()), recoveryPoint: "2020-01-01T00:00:00Z" },
        });
        await expectAlert(since, 60, { page: "storage:data:filling", severity: "warning" });
        await expectAlert(since, 60, { page: "late:backup", severity: "critical" });
        await expectAlert(since, 200, { ...STREAM_PAGE, change: "new" });
        await requestApp("SELECT pg_drop_replication_slot('gvfx_wal')");
      } finally {
        await put(`var/${DISK_USAGE_VARIABLE}`, { Items: disks });
        await docker("unpause", "mirror");
        await expectAlert(since, 230, { ...STREAM_PAGE, late: expect.stringMatching(/./) }).finally(() =>
          docker("unpause", "wal"),
        );
      }
      await expectAlert(since, 300, { ...STREAM_PAGE, brokenAt: expect.stringMatching(/./) });
      await awaitStream({ other: stream });
    },
  );

  check(
    "the certificates-expired runbook recovers a Nomad cluster that lost its leader after its certificates expired, with no data lost",
    15,
    async () => {
      const page = operator.read("certificates-expired");
      await put("var/kept", { Items: { kept: "yes" } });
      const end = new Date(Date.now() + 25_000);
      const { Servers } = await nomadJson<{ Servers: { Node: string; Leader: boolean }[] }>(
        "/v1/operator/raft/configuration",
      );
      await expireCertificates(end);
      await sleep(+end - Date.now() + 1_000);
      const leader = Servers.find(({ Leader }) => Leader)!.Node.split(".")[0];
      await sh(leader, "systemctl restart nomad");
      await eventually(60, async () =>
        expect(await sh(leader, "curl -sk https://127.0.0.1:4646/v1/status/leader")).toMatch(/No cluster leader/),
      );
      expect(await operator.run(page.check, { accept: [1] })).toContain("rotate certificates");

      await operator.run(page.rotate);
      expect(await operator.awaitChecks(page.verify, 300)).toMatch(/no change/i);
      expect(await requestApp("SELECT count(*) FROM kept")).toEqual(["1000"]);
      expect(await nomadJson(`/v1/var/kept?namespace=${namespace}`)).toMatchObject({ Items: { kept: "yes" } });
    },
  );

  check(
    "a certificate that is due for renewal blocks neither a deploy of the app nor gvfx rotate certificates",
    12,
    async () => {
      setRecordedExpiry(new Date(Date.now() + Duration.days(29).milliseconds));
      expect(await operator.run(`${GVFX} deploy app`)).toContain("due for renewal");
      expect(await operator.run(`${GVFX} rotate certificates --confirm ${environment.name}`)).toContain(
        "one at a time",
      );
    },
  );
});
