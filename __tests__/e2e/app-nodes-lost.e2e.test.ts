/**
 * Loses the backup node and then the data node, with their disks, and recovers from S3: `npm run test:app-nodes-lost`.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getBackupNode } from "../../environments/schema";
import { describeUnless } from "../systems/terraform/support/terraform";
import { awaitStream, backup, type Fingerprint } from "./support/backups";
import { readFile, storeFile } from "./support/convex-writer";
import { environment, eventually, gvfxLab, gvfxLease, labMissing, nomadJson, runsSince } from "./support/lab-fixture";
import { expectRestored, readFingerprint, REBUILT, removeS3, startLabWithS3, stopWorker } from "./support/off-site";
import { Operator } from "./support/runbook";
import { readRunbook } from "./support/runbook-parts";
import { prepareMachines } from "./support/runbook-replace";
import { GVFX } from "./support/runbook-text";
import { step } from "./support/sequence";

/** The lab's environment with `nomad.address` at the witness, as the runbook asks. */
const WITNESS_LEFT = "lab-witness-left";
const dataNode = environment.dataPlane.node;
const backupNode = getBackupNode(environment).name;

describeUnless(labMissing(), "both app nodes are lost", () => {
  const page = readRunbook("app-nodes-lost", environment);
  const { voter, replace, data, app, resume, verify } = page;
  let fingerprint: Fingerprint;
  let file: Awaited<ReturnType<typeof storeFile>>;

  /** Returns an operator in the shell that the runbook's first step sets up. */
  async function openShell(): Promise<Operator> {
    const operator = new Operator(WITNESS_LEFT);
    await operator.source(page.shell);
    return operator;
  }

  afterAll(async () => {
    if (!process.env.GVFX_E2E_KEEP) await removeS3();
  });

  step("setup: the lab starts, with its backups going to an external S3 server", 20, async () => {
    await startLabWithS3();
    await new Operator(REBUILT).run(`${GVFX} deploy data-plane --alone`);
    await awaitStream();
  });

  step("with one app node left, new writes still reach S3", 10, async () => {
    await stopWorker();
    await gvfxLab("break", "kill", backupNode);
    await eventually(90, async () =>
      expect(await nomadJson("/v1/nodes")).toContainEqual(
        expect.objectContaining({ Name: backupNode, Status: expect.stringMatching(/down|disconnected/) }),
      ),
    );
    file = await storeFile(1_000);
    fingerprint = await readFingerprint();
    const writtenAt = Date.now();
    const { node, copied } = await backup();
    expect(node).toBe(dataNode);
    expect(Date.parse(copied)).toBeGreaterThan(writtenAt - 1_000);
  });

  step("the data node is lost too, and the witness becomes the only voter", 5, async () => {
    await gvfxLab("break", "kill", dataNode);
    const operator = new Operator(WITNESS_LEFT);
    const { recover, writePeers } = await operator.open("quorum-loss");
    const { name, tailnetAddress } = environment.witness;
    await operator.follow(writePeers, { on: name, values: { ADDRESS: tailnetAddress! } });
    await operator.awaitChecks(recover.checkCommands, 90);
    await operator.act(voter);
    await operator.runAll(voter.checkCommands);
  });

  step("two blank machines replace the lost app nodes", 12, async () => {
    const purger = new Operator(WITNESS_LEFT);
    const { purgeNode } = await purger.open("node-loss");
    for (const { ID } of JSON.parse(await purger.run("nomad node status -json")) as { ID: string }[])
      await purger.follow(purgeNode, { values: { NODE_ID: ID } });
    const operator = await openShell();
    await prepareMachines(operator, [dataNode, backupNode]);
    await operator.follow(page.install);
    await operator.follow(page.acceptRepository, { on: backupNode });
    await operator.runAll(replace.checkCommands);
  });

  step(
    "a restore from S3 recovers every table, and the file that was stored while only one app node was left",
    12,
    async () => {
      const operator = await openShell();
      await operator.act(data);
      await operator.runAll(data.checkCommands);
      await expectRestored(fingerprint);
      expect(await readFile(file.storageId)).toBe(file.content);
    },
  );

  step("the app runs, and nothing trades until the operator resumes trading", 12, async () => {
    const operator = await openShell();
    const since = new Date();
    const purger = new Operator(WITNESS_LEFT);
    await purger.open("node-loss");
    await operator.follow(page.start);
    await purger.follow(page.stopMetrics);
    await purger.follow(page.purgeJobs);
    expect(await operator.follow(page.deploy)).not.toContain("changed outside Terraform");
    await operator.runAll(app.checkCommands);
    expect(await gvfxLease("status")).toMatchObject({ verdict: "nobody" });
    expect(await runsSince(since)).toEqual([]);
  });

  step("after the runbook's last steps, trading, WAL streaming and off-site backups run again", 10, async () => {
    const operator = await openShell();
    const folder = mkdtempSync(join(tmpdir(), "gvfx-kit-"));
    try {
      await operator.act(resume, { values: { NEW_FILE: join(folder, "kit.age") }, passphrase: "a long passphrase" });
    } finally {
      rmSync(folder, { recursive: true });
    }
    await awaitStream();
    const resumedAt = Date.now();
    const { node, copied } = await backup();
    expect(node).toBe(backupNode);
    expect(Date.parse(copied)).toBeGreaterThan(resumedAt - 10_000);
    await operator.awaitChecks([...resume.checkCommands, ...verify.checkCommands], 240);
  });
});
