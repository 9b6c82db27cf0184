/** Measures backups and a restore at each size in GVFX_BENCH_GB, under the same writes: `npm run bench:backup`. */
import { setTimeout as pause } from "node:timers/promises";
import { kvPaths } from "../../contracts/kv";
import { getBackupNode } from "../../environments/schema";
import type { RestoreReport } from "../../scripts/data/restore/actions/report";
import { describeUnless } from "../systems/terraform/support/terraform";
import { backupStatus } from "./support/backups";
import { ConvexWriter, ROWS_PER_SECOND } from "./support/convex-writer";
import { growData } from "./support/data-size";
import { requestConsul, environment, gvfxData, inMachine, labMissing, namespace } from "./support/lab-fixture";
import { log, step } from "./support/sequence";

const SIZES_GB = (process.env.GVFX_BENCH_GB ?? "0.5,5").split(",").map(Number);
/** One interval, so it holds one run of gvfx-backup. */
const WINDOW_SECONDS = environment.dataPlane.backup.interval.seconds;
const backupNode = getBackupNode(environment);
const onBackupNode = async (script: string) => (await inMachine(backupNode.name, "sh", "-ec", script)).output;

/** Counts the backup node's bytes to and from Postgres and the object store, in rules without a target. */
async function countTraffic(): Promise<() => Promise<{ postgres: number; objects: number }>> {
  const { postgres, objectstore } = environment.ports;
  const rules = [postgres, objectstore].flatMap((port) => [
    `PREROUTING -i tailscale0 -p tcp --sport ${port} -m comment --comment count-${port}`,
    `POSTROUTING -o tailscale0 -p tcp --dport ${port} -m comment --comment count-${port}`,
  ]);
  const change = (action: string) =>
    onBackupNode(rules.map((rule) => `iptables -t mangle ${action} ${rule}`).join("\n"));
  await change("-I");
  return async () => {
    const lines = (await onBackupNode("iptables -t mangle -nvxL")).split("\n");
    await change("-D");
    const bytes = (port: number) =>
      lines
        .filter((line) => line.includes(`count-${port}`))
        .reduce((sum, line) => sum + Number(line.trim().split(/\s+/)[1]), 0);
    return { postgres: bytes(postgres), objects: bytes(objectstore) };
  };
}

const repositoryBytes = async () => parseInt(await onBackupNode(`du -sb ${backupNode.volumesRoot}/gvfx-backup/restic`));
const megabytes = (bytes: number) => `${(bytes / 1e6).toFixed(1)} MB`;

describeUnless(labMissing(), "backup cost", () => {
  // The worker's writes would vary between the sizes.
  beforeAll(() => requestConsul(`/v1/kv/${kvPaths(namespace).workerOwner}`, { method: "PUT", body: "nobody" }));

  for (const gigabytes of SIZES_GB) {
    step(`${gigabytes} GB: grow the data to this size, and take a base backup`, 90, () => growData(gigabytes * 1e9));

    step(`${gigabytes} GB: measure the time to restore and to list the backups`, 60, async () => {
      const report = JSON.parse((await gvfxData(["restore", "--rehearse", "--json"])).output) as RestoreReport;
      expect([report.verdict, report.problems]).toEqual(["proven", []]);
      log(`  restore ${report.recoverySeconds} s: ${report.steps.map((it) => `${it.step} ${it.seconds}`).join(", ")}`);
      const seconds = [];
      for (let run = 0; run < 5; run++) {
        const began = Date.now();
        await gvfxData(["backups"]);
        seconds.push((Date.now() - began) / 1_000);
      }
      log(`  data backups: ${seconds.sort((a, b) => a - b).join(", ")} s`);
    });

    step(`${gigabytes} GB: measure the backup's network traffic at ${ROWS_PER_SECOND} rows a second`, 20, async () => {
      const [before, stored] = [await backupStatus(), await repositoryBytes()];
      const readTraffic = await countTraffic();
      const writer = new ConvexWriter();
      await pause(WINDOW_SECONDS * 1_000);
      expect(await writer.stop()).toBeUndefined();
      const { postgres, objects } = await readTraffic();
      const after = await backupStatus();
      expect(after.lastSuccess).not.toBe(before.lastSuccess);
      log(
        `  ${writer.acknowledged.length} rows in ${WINDOW_SECONDS} s: traffic ${megabytes(postgres + objects)} ` +
          `(Postgres ${megabytes(postgres)}, objects ${megabytes(objects)}); ` +
          `the run took ${after.seconds} s and added ${megabytes((await repositoryBytes()) - stored)} to the repository`,
      );
    });
  }
});
