/**
 * Kills the data node five times under writes, with GVFX_E2E_GB of data. It stays down after the last, so this needs a
 * lab of its own.
 */
import { setTimeout as pause } from "node:timers/promises";
import { parsePositiveNumber } from "../../lab/commands/options";
import type { RestoreReport } from "../../scripts/data/restore/actions/report";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream } from "./support/backups";
import { callConvex, convexOn, ConvexWriter, insertRow, readFile } from "./support/convex-writer";
import { growData } from "./support/data-size";
import { labMissing, environment, eventually, gvfxData, gvfxLab } from "./support/lab-fixture";
import { loseDataNodeAndRecover } from "./support/runbook-data-node";
import { log, step } from "./support/sequence";

const GIGABYTES = parsePositiveNumber(process.env.GVFX_E2E_GB ?? "1");
const RPO_SECONDS = 10;
const DATA_NODE = environment.dataPlane.node;

/** The kill falls at a random phase of the receiver's and the mirror's ticks. */
async function startWriting(): Promise<ConvexWriter> {
  await eventually(180, async () => void (await insertRow("ready", {})));
  await awaitStream();
  const writer = new ConvexWriter();
  // The real backend's first write is slow: it loads the functions and creates the table.
  await eventually(60, () => expect(writer.acknowledged).not.toEqual([]));
  await pause(20_000 + Math.random() * 5_000);
  return writer;
}

function expectLittleLost(writer: ConvexWriter, restoredRows: number): void {
  const lost = writer.secondsLost(restoredRows);
  log(`  ${restoredRows} of ${writer.acknowledged.length} acknowledged rows restored: ${lost.toFixed(1)} s lost`);
  // The writer ran until the kill.
  expect(writer.acknowledged.at(-1)!.at - writer.acknowledged[0].at).toBeGreaterThan(19_000);
  expect(lost).toBeLessThanOrEqual(RPO_SECONDS);
}

describeUnless(labMissing(), "the data node is killed under writes", () => {
  step(`setup: the stored data is grown to ${GIGABYTES} GB`, 15 + 45 * GIGABYTES, () => growData(GIGABYTES * 1e9));

  for (const kill of [1, 2, 3, 4])
    step(
      `kill ${kill}: a restore on the other node has every file, and loses at most ${RPO_SECONDS} s of writes`,
      15,
      async () => {
        const writer = await startWriting();
        await gvfxLab("break", "kill", DATA_NODE);
        await writer.stop();
        try {
          const report = JSON.parse((await gvfxData(["restore", "--rehearse", "--json"])).output) as RestoreReport;
          log(
            `  restore ${report.recoverySeconds} s: ${report.steps.map((it) => `${it.step} ${it.seconds}`).join(", ")}`,
          );
          // Its verification looks up the file of every row.
          expect([report.verdict, report.problems]).toEqual(["proven", []]);
          expect(report.references).toBeGreaterThan(0);
          expectLittleLost(writer, report.convex.find(({ name }) => name === writer.table)?.rows ?? 0);
        } finally {
          await gvfxLab("heal");
        }
      },
    );

  step(
    "after the fifth, permanent kill, the recovery runbook brings the API back on the other node, with the rows and their files",
    20,
    async () => {
      await eventually(300, async () => void (await gvfxLab("status")));
      const writer = await startWriting();
      const recovered = await loseDataNodeAndRecover({ afterKill: async () => void (await writer.stop()) });
      const { convexUrl } = recovered;
      expect(convexUrl).toBe(convexOn("server-2"));
      const args = { table: writer.table, filters: [], select: ["number"] };
      const { data } = await callConvex<{ data: { number: number }[] }>("query", "data:query", args, convexUrl);
      expect(data.map(({ number }) => number).sort((a, b) => a - b)).toEqual(data.map((_, index) => index));
      expectLittleLost(writer, data.length);
      for (const { file } of writer.acknowledged.slice(0, data.length))
        if (file) expect(await readFile(file.storageId, convexUrl)).toBe(file.content);
    },
  );
});
