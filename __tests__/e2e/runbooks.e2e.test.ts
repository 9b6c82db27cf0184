/** The runbooks for a sealed Vault and for lost servers, executed from their text. The tests replace machines. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { getBackupNode } from "../../environments/schema";
import { request } from "../../scripts/systems/http";
import { describeUnless } from "../systems/terraform/support/terraform";
import { backup } from "./support/backups";
import {
  access,
  allocations,
  dataTestsMissing,
  environment,
  eventually,
  gvfxLab,
  inMachine,
  lab,
  LAB,
  nomadJson,
  running,
} from "./support/lab-fixture";
import { Operator, sshCommandForServer } from "./support/runbook";
import { prepareMachines, replaceMachines } from "./support/runbook-replace";
import { GVFX } from "./support/runbook-text";

jest.setTimeout(Duration.minutes(15).milliseconds);

const dataNode = environment.nodes.find(({ name }) => name === environment.dataPlane.node)!;
const otherNode = getBackupNode(environment).name;
const THREE_VOTERS = /Failure ?Tolerance\W+1/;

async function writeVault(path: string, body: object = {}): Promise<string> {
  const { address, caPem, token } = access().vault!;
  const { status, text } = await request(`${address}/v1/${path}`, {
    method: "POST",
    ca: caPem,
    headers: { "x-vault-token": token },
    body: JSON.stringify(body),
  });
  if (status >= 300) throw new Error(`${path}: ${status} ${text}`);
  return text;
}

async function runOnEveryServer(operator: Operator, commands: readonly string[], accept: number[]): Promise<string> {
  let output = "";
  for (const { name } of [...environment.nodes, environment.witness])
    output += await operator.runAll(commands, { on: name, accept });
  return output;
}

async function moveWorkerOffDataNode(operator: Operator): Promise<void> {
  const [before] = await running(JOBS.worker);
  if (before.NodeName === otherNode) return;
  await eventually(120, async () =>
    expect(await nomadJson("/v1/nodes")).toContainEqual(expect.objectContaining({ Name: otherNode, Status: "ready" })),
  );
  await operator.runAll([
    `nomad node eligibility -disable ${before.NodeID}`,
    `nomad alloc stop ${before.ID}`,
    `nomad node eligibility -enable ${before.NodeID}`,
  ]);
  await eventually(90, async () => expect(await running(JOBS.worker)).toMatchObject([{ NodeName: otherNode }]));
  await operator.awaitChecks([`${GVFX} lease status`], 90);
}

describeUnless(dataTestsMissing(), "runbooks", () => {
  test("while Vault is sealed, a stopped worker allocation is not replaced; after the runbook unseals Vault, it is", async () => {
    // The lab's OpenBao unseals itself when it starts. Sealed by hand, it needs recovery keys, which it creates only
    // once.
    const created = await writeVault("sys/rotate/recovery/init", { secret_shares: 3, secret_threshold: 2 });
    const { keys } = (JSON.parse(created) as { data: { keys: string[] } }).data;
    expect(keys).toHaveLength(3);
    await writeVault("sys/seal");
    const operator = new Operator(LAB);
    const { find, unseal, verify, replaceAllocation, forceBackup } = await operator.open("vault-sealed");
    try {
      expect(await operator.runAll(find.checkCommands, { accept: [2] })).toMatch(/Sealed +true/);
      await operator.run(`${GVFX} lease status`);
      const [worker] = await running(JOBS.worker);
      await operator.follow(replaceAllocation, { values: { ALLOC_ID: worker.ID } });
      await eventually(90, async () =>
        expect((await allocations(JOBS.worker)).find(({ ID }) => ID === worker.ID)?.ClientStatus).toBe("complete"),
      );
      await operator.run(`${GVFX} lease status`, { accept: [1] });
      expect(await running(JOBS.worker)).toEqual([]);
    } finally {
      for (const unsealKey of keys.slice(0, 2)) await operator.act(unseal, { unsealKey });
    }
    expect(await operator.runAll(find.checkCommands)).toMatch(/Sealed +false/);
    await operator.follow(forceBackup);
    await operator.awaitChecks(verify.checkCommands, 240);
  });

  test("when Nomad loses quorum because two servers are stopped, the runbook restores it by starting them", async () => {
    const stopped = [otherNode, "witness"];
    for (const name of stopped) await inMachine(name, "systemctl", "stop", "nomad");
    const operator = new Operator(LAB);
    const { find, restart, verify, startNomad, cutoverStatus } = await operator.open("quorum-loss");
    expect((await runOnEveryServer(operator, find.checkCommands, [0, 3])).match(/^active$/gm)).toHaveLength(1);
    await eventually(60, async () =>
      expect(await operator.runAll(restart.checkCommands, { accept: [0, 1] })).toContain("No cluster leader"),
    );
    for (const on of stopped) await operator.follow(startNomad, { on });
    await operator.awaitChecks(restart.checkCommands, 60);
    expect(await operator.awaitChecks(verify.checkCommands, 120)).toMatch(THREE_VOTERS);
    await operator.follow(cutoverStatus);
  });

  test("when the worker's node is killed, the worker moves to the other node, and the node-loss runbook's checks pass once the node returns", async () => {
    const operator = new Operator(LAB);
    const { find, worker, app, replace, verify, explainWorker, explainJobs, readLogs } =
      await operator.open("node-loss");
    await moveWorkerOffDataNode(operator);
    await gvfxLab("break", "kill", otherNode);
    try {
      await eventually(90, async () => expect(await running(JOBS.worker)).toMatchObject([{ NodeName: dataNode.name }]));
      expect(await operator.runAll(find.checkCommands)).toMatch(new RegExp(`${otherNode} .* (down|disconnected)`));
      expect(await operator.awaitChecks(worker.checkCommands, 90)).toContain(dataNode.name);
      await operator.follow(explainWorker);
      // The page allows a minute for the lost node's gateway to leave DNS.
      await eventually(60, async () => {
        const smoke = await operator.runAll(app.checkCommands, { accept: [1] });
        expect(smoke).toMatch(/pass +new rows arrive/);
        for (const { on } of lab.published.filter(({ machine }) => machine === dataNode.name))
          expect(smoke).not.toMatch(new RegExp(`fail .*:${on}`));
      });
      expect(await operator.follow(explainJobs, { accept: [1] })).toContain(JOBS.backupStream);
    } finally {
      await gvfxLab("heal");
    }
    await operator.awaitChecks(replace.checkCommands, 180);
    await operator.follow(readLogs, { on: otherNode });
    await operator.awaitChecks(verify.checkCommands, 180);
  });

  test("when a node dies while its worker is being drained, the node-loss runbook gets the worker running on the other node", async () => {
    const operator = new Operator(LAB);
    const { find, worker, replace, purgeDisconnected } = await operator.open("node-loss");
    await moveWorkerOffDataNode(operator);
    // A drain migrates an allocation only once its health is known.
    await eventually(60, async () =>
      expect(await running(JOBS.worker)).toMatchObject([{ DeploymentStatus: { Healthy: true } }]),
    );
    const [old] = await running(JOBS.worker);
    await gvfxLab("break", "kill", otherNode);
    try {
      // Before Nomad notices the loss, and as soon as it has a leader.
      await operator.awaitChecks([`nomad node drain -enable -detach -ignore-system -yes ${old.NodeID}`], 30);
      await eventually(90, async () => expect(await operator.runAll(find.checkCommands)).toContain("disconnected"));
      expect(await allocations(JOBS.worker)).toContainEqual(
        expect.objectContaining({ ID: old.ID, DesiredStatus: "stop", ClientStatus: "running" }),
      );
      await operator.follow(purgeDisconnected, { values: { NODE_ID: old.NodeID } });
      await eventually(90, async () => expect(await operator.runAll(worker.checkCommands)).toContain(dataNode.name));
    } finally {
      await gvfxLab("heal");
    }
    await operator.awaitChecks(replace.checkCommands, 180);
  });

  test("when two Nomad servers are lost for good, the runbook makes the survivor the only voter, and then replaces both machines", async () => {
    const lost = [otherNode, "witness"];
    await gvfxLab("break", "kill", ...lost);
    const operator = new Operator(LAB);
    const { find, recover, verify, writePeers } = await operator.open("quorum-loss");
    expect((await runOnEveryServer(operator, find.checkCommands, [0, 255])).match(/^active$/gm)).toHaveLength(1);
    await operator.follow(writePeers, { on: dataNode.name, values: { ADDRESS: dataNode.tailnetAddress } });
    expect(await operator.awaitChecks(recover.checkCommands, 90)).toContain(JOBS.postgres);
    await replaceMachines(operator, lost);
    expect(await operator.awaitChecks(verify.checkCommands, 120)).toMatch(THREE_VOTERS);
  });

  test("when all Nomad servers are lost, the runbook restores the jobs from the Nomad snapshot in a backup", async () => {
    const operator = new Operator(LAB);
    const old = await nomadJson<{ ID: string; Name: string }[]>("/v1/nodes");
    await backup();
    const page = await operator.open("nomad-servers-lost");
    await operator.follow(page.halt, { accept: [0, 4] });
    // The lab has no S3, so the disks with the data and the backups survive.
    await prepareMachines(operator, ["server-1", "server-2", "witness"], "(nomad|consul)");
    await operator.follow(page.synth, { accept: [1, 2] });
    await operator.follow(page.install);
    const [folder] = /\/srv\/gvfx\/gvfx-restore-[\w-]+/.exec(await operator.follow(page.fetch))!;
    const FILE = ".gvfx/lab/nomad.snap";
    await operator.run(
      `${sshCommandForServer(operator.env, dataNode.name)} cat ${folder}${page.snapshotPath} >${FILE}`,
    );
    await operator.follow(page.restore, { values: { FILE } });
    for (const { Name } of old) await operator.follow(page.restart, { on: Name });
    await eventually(120, async () => {
      const nodes: { ID: string; Status: string }[] = JSON.parse(await operator.run(`${page.listNodes} -json`));
      const added = nodes.filter(({ ID }) => !old.some((node) => node.ID === ID));
      expect(added.map(({ Status }) => Status)).toEqual(["ready", "ready"]);
    });
    for (const { ID } of old) await operator.run(page.purgeNode, { values: { NODE_ID: ID } });
    await operator.follow(page.deploy);
    await operator.follow(operator.read("resume-trading").action);
    await operator.follow(page.giveLease);
    await operator.awaitChecks(page.verify, 240);
  });
});
