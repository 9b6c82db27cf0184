/** Each incident runbook, executed from its own text. The tests replace machines and leave the data on server-2. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { nodeWithoutData } from "../../environments/schema";
import { nodeLossRunbook } from "../../scripts/build/runbooks/node-loss";
import { quorumLossRunbook } from "../../scripts/build/runbooks/quorum-loss";
import { sshCommandForServer } from "../../scripts/build/runbooks/shell";
import { vaultSealedRunbook } from "../../scripts/build/runbooks/vault-sealed";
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
import { commandsIn, GVFX, Operator, stepsIn } from "./support/runbook";
import {
  claimKinds,
  loseDataNodeAndRecover,
  MOVED,
  replaceDataNode,
  restoreOperator,
  RESUME_PAGE,
} from "./support/runbook-data-node";
import { prepareMachines, replaceMachines } from "./support/runbook-replace";

jest.setTimeout(Duration.minutes(15).milliseconds);

const dataNode = environment.nodes.find(({ name }) => name === environment.dataPlane.node)!;
const otherNode = nodeWithoutData(environment).name;
const SERVERS_LOST_PAGE = "docs/runbooks/nomad-servers-lost.md";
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

async function moveWorkerOffDataNode(operator: Operator): Promise<void> {
  const [before] = await running(JOBS.worker);
  if (before.NodeName === otherNode) return;
  await operator.runAll([
    `nomad node eligibility -disable ${before.NodeID}`,
    `nomad alloc stop ${before.ID}`,
    `nomad node eligibility -enable ${before.NodeID}`,
  ]);
  await eventually(90, async () => expect(await running(JOBS.worker)).toMatchObject([{ NodeName: otherNode }]));
  await operator.awaitChecks([`${GVFX} lease status`], 90);
}

describeUnless(dataTestsMissing() ?? (lab.tailnet ? undefined : `${MOVED} needs the lab's tailnet`), "runbooks", () => {
  test("data restore --undo without an earlier restore changes nothing, and leaves no lock that would block a deploy", async () => {
    const operator = await restoreOperator(LAB);
    await operator.run(`${GVFX} data restore --discard-old --confirm lab`);
    expect(await operator.run(`${GVFX} data restore --undo --confirm lab`, { accept: [2] })).toContain(
      "nothing was changed",
    );
    expect(await claimKinds()).toEqual([]);
    await operator.run(`${GVFX} deploy app`);
  });

  test("while Vault is sealed, a stopped worker allocation is not replaced; after the runbook unseals Vault, it is", async () => {
    // The lab's OpenBao unseals itself when it starts. Sealed by hand, it needs recovery keys, which it creates only
    // once.
    const created = await writeVault("sys/rotate/recovery/init", { secret_shares: 3, secret_threshold: 2 });
    const { keys } = (JSON.parse(created) as { data: { keys: string[] } }).data;
    expect(keys).toHaveLength(3);
    await writeVault("sys/seal");
    const operator = new Operator(LAB);
    const [find, unseal, check] = await operator.open(vaultSealedRunbook);
    try {
      expect(await operator.runAll(find.checkCommands, { accept: [2] })).toMatch(/Sealed +true/);
      await operator.run(`${GVFX} lease status`);
      const [worker] = await running(JOBS.worker);
      await operator.follow(check.otherwise[0], { values: { ALLOC_ID: worker.ID } });
      await eventually(90, async () =>
        expect((await allocations(JOBS.worker)).find(({ ID }) => ID === worker.ID)?.ClientStatus).toBe("complete"),
      );
      await operator.run(`${GVFX} lease status`, { accept: [1] });
      expect(await running(JOBS.worker)).toEqual([]);
    } finally {
      for (const unsealKey of keys.slice(0, 2)) await operator.act(unseal, { unsealKey });
    }
    expect(await operator.runAll(find.checkCommands)).toMatch(/Sealed +false/);
    await operator.follow(check.otherwise[1]);
    await operator.awaitChecks(check.checkCommands, 240);
  });

  test("when Nomad loses quorum because two servers are stopped, the runbook restores it by starting them", async () => {
    const stopped = [otherNode, "witness"];
    for (const name of stopped) await inMachine(name, "systemctl", "stop", "nomad");
    const operator = new Operator(LAB);
    const [find, elect, , check] = await operator.open(quorumLossRunbook);
    expect((await operator.runAll(find.checkCommands, { accept: [0, 3] })).match(/^active$/gm)).toHaveLength(1);
    await eventually(60, async () =>
      expect(await operator.runAll(elect.checkCommands, { accept: [0, 1] })).toContain("No cluster leader"),
    );
    for (const on of stopped) await operator.follow(elect.actions![1], { on });
    await operator.awaitChecks(elect.checkCommands, 60);
    expect(await operator.awaitChecks(check.checkCommands, 120)).toMatch(THREE_VOTERS);
    await operator.follow(check.otherwise[0]);
  });

  test("when the worker's node is killed, the worker moves to the other node, and the node-loss runbook's checks pass once the node returns", async () => {
    const operator = new Operator(LAB);
    const [find, worker, served, returns, check] = await operator.open(nodeLossRunbook);
    await moveWorkerOffDataNode(operator);
    await gvfxLab("break", "kill", otherNode);
    try {
      await eventually(90, async () => expect(await running(JOBS.worker)).toMatchObject([{ NodeName: dataNode.name }]));
      expect(await operator.runAll(find.checkCommands)).toMatch(new RegExp(`${otherNode} .* (down|disconnected)`));
      expect(await operator.awaitChecks(worker.checkCommands, 90)).toContain(dataNode.name);
      await operator.follow(worker.otherwise[0]);
      const smoke = await operator.runAll(served.checkCommands, { accept: [1] });
      expect(smoke).toMatch(/pass +new rows arrive/);
      for (const { on } of lab.published.filter(({ machine }) => machine === dataNode.name))
        expect(smoke).not.toMatch(new RegExp(`fail .*:${on}`));
      await operator.follow(served.otherwise[0]);
    } finally {
      await gvfxLab("heal");
    }
    await operator.awaitChecks(returns.checkCommands, 180);
    await operator.follow(returns.otherwise[0], { on: otherNode });
    await operator.awaitChecks(check.checkCommands, 180);
  });

  test("when a node dies while its worker is being drained, the node-loss runbook gets the worker running on the other node", async () => {
    const operator = new Operator(LAB);
    const [find, worker, , returns] = await operator.open(nodeLossRunbook);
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
      await operator.follow(worker.otherwise[2], { values: { NODE_ID: old.NodeID } });
      await eventually(90, async () => expect(await operator.runAll(worker.checkCommands)).toContain(dataNode.name));
    } finally {
      await gvfxLab("heal");
    }
    await operator.awaitChecks(returns.checkCommands, 180);
  });

  test("when two Nomad servers are lost for good, the runbook makes the survivor the only voter, and then replaces both machines", async () => {
    const lost = [otherNode, "witness"];
    await gvfxLab("break", "kill", ...lost);
    const operator = new Operator(LAB);
    const [find, , recover, check] = await operator.open(quorumLossRunbook);
    expect((await operator.runAll(find.checkCommands, { accept: [0, 255] })).match(/^active$/gm)).toHaveLength(1);
    await operator.follow(recover.actions![1], { on: dataNode.name, values: { ADDRESS: dataNode.tailnetAddress } });
    expect(await operator.awaitChecks(recover.checkCommands, 90)).toContain(JOBS.postgres);
    await replaceMachines(operator, lost);
    expect(await operator.awaitChecks(check.checkCommands, 120)).toMatch(THREE_VOTERS);
  });

  test("the data node is lost: trading resumes on the other node", async () => {
    await loseDataNodeAndRecover();
  });

  test("the runbook replaces the lost data node with a new machine, which takes over the backups", async () => {
    await replaceDataNode();
  });

  test("when all Nomad servers are lost, the runbook restores the jobs from the Nomad snapshot in a backup", async () => {
    const operator = new Operator(MOVED);
    const page = operator.section(SERVERS_LOST_PAGE, "Action");
    const [halt, , synth, install, fetch, restore, restart, purge, deploy, , giveLease] = stepsIn(page);
    const old = await nomadJson<{ ID: string; Name: string }[]>("/v1/nodes");
    await backup();
    await operator.logIn(page);
    await operator.follow(halt, { accept: [0, 4] });
    // The lab has no S3, so the disks with the data and the backups survive.
    await prepareMachines(operator, ["server-1", "server-2", "witness"], "(nomad|consul)");
    await operator.follow(synth, { accept: [1, 2] });
    await operator.follow(install);
    const [folder] = /\/srv\/gvfx\/gvfx-restore-[\w-]+/.exec(await operator.follow(fetch))!;
    const FILE = ".gvfx/lab/nomad.snap";
    await operator.run(
      `${sshCommandForServer(operator.env, "server-2")} cat ${folder}${/<folder>([^`]+)/.exec(fetch)![1]} >${FILE}`,
    );
    await operator.follow(restore, { values: { FILE } });
    for (const { Name } of old) await operator.follow(restart, { on: Name });
    await operator.awaitChecks(["nomad node status"], 60);
    for (const { ID } of old) await operator.follow(purge, { values: { NODE_ID: ID } });
    await operator.follow(deploy);
    await operator.follow(operator.section(RESUME_PAGE, "Action"));
    await operator.follow(giveLease);
    await operator.awaitChecks(commandsIn(operator.section(SERVERS_LOST_PAGE, "Verification")), 240);
  });
});
