/**
 * Any procedure, interrupted at any call, is ended by resume or undo and frees its locks. Real procedures and claims,
 * on doubles.
 */
import { existsSync, readdirSync } from "node:fs";
import { JOBS } from "../../contracts/services";
import { silentProgress } from "../../scripts/command/progress";
import { RESTORE_CONSUL_LOCK_ID, runRestore } from "../../scripts/data/restore/procedure";
import { RESTORED_VOLUMES } from "../../scripts/data/restore/types";
import { rotateCommand } from "../../scripts/keys/rotation/command";
import { restartJobs, rotateSecrets } from "../../scripts/keys/secrets/rotate";
import type { CutoverDirection } from "../../migration/cutover/ledger-entry";
import { CUTOVER_CLAIM_ID } from "../../migration/cutover/half-done";
import { replayLedger } from "../../migration/cutover/state";
import { performMove, undoMove } from "../../migration/data-move/procedure";
import { replayJournal } from "../../migration/data-move/state";
import { acquireDeployClaim, takeClaimOrAskToContinueWithout } from "../../scripts/procedure/open-claims";
import * as ssh from "../../scripts/systems/ssh";
import { parsed } from "../command/support/parsed";
import { OperationsDouble, plan } from "../data/restore/support/operations-double";
import { twoNodes } from "../data/restore/support/two-nodes";
import { environment } from "../jobs/support/example-environment";
import { DeployerDouble, FileDouble, NomadDouble } from "../keys/rotation/support/doubles";
import { JobsDouble } from "../keys/secrets/support/jobs-double";
import { VaultSecretStore } from "../../scripts/systems/vault-secret-store";
import { KeyValueDouble } from "../keys/secrets/support/vault-double";
import { ClientsDouble as CutoverDouble } from "../migration/cutover/support/clients-double";
import { MemoryLedger } from "../migration/cutover/support/memory-ledger";
import { perform } from "../migration/cutover/support/procedure";
import { MemoryJournal, options } from "../migration/data-move/support/run-move";
import { ClientsDouble as MoveDouble, NEW_URL } from "../migration/data-move/support/clients-double";
import fc from "../support/properties";
import { FAULTS, ProcessDouble } from "./support/fault";
import { claimsIn, MemoryKv } from "./support/memory-kv";

jest.mock("../../scripts/procedure/open-claims", () => ({
  ...jest.requireActual<object>("../../scripts/procedure/open-claims"),
  takeClaimOrAskToContinueWithout: jest.fn(),
  acquireDeployClaim: jest.fn(),
}));
jest.mock("../../scripts/systems/ssh", () => ({
  ...jest.requireActual<object>("../../scripts/systems/ssh"),
  runScript: jest.fn(),
}));

/** The process that runs now. */
let current: ProcessDouble;
const realSsh = jest.requireActual<typeof ssh>("../../scripts/systems/ssh");
jest.mocked(takeClaimOrAskToContinueWithout).mockImplementation((_, ...args) => current.claims.take(...args));
jest.mocked(acquireDeployClaim).mockImplementation((_, stacks) => current.claims.takeForDeploy(stacks));
jest.mocked(ssh.runScript).mockImplementation((...args) => current.wrap({ run: realSsh.runScript }).run(...args));
const silent = (): void => undefined;

interface Scenario {
  prepare?(): Promise<unknown>;
  start(): Promise<unknown>;
  /** Whether trading is stopped, so that a claim must exclude other procedures. */
  needsClaim?(): boolean;
  /** Follows the instructions printed for the operator, and asserts the end state. */
  recover(choice: { readonly undo: boolean; readonly killed: boolean }): Promise<void>;
  remove?(): void;
}

function cutover(direction: CutoverDirection): Scenario {
  const [ledger, clients] = [new MemoryLedger(), new CutoverDouble()];
  const run = (to: CutoverDirection) => {
    clients.before = ledger.beforeAppend = ledger.afterAppend = current.call;
    return perform(ledger, clients, to, { claims: current.claims, signal: current.signal });
  };
  return {
    prepare: async () => direction === "roll-back" && run("forward"),
    start: () => run(direction),
    needsClaim: () => clients.owner !== "nomad" && !clients.running.has("worker"),
    async recover({ undo, killed }) {
      // Nomad's lock expires.
      if (killed) ledger.holder = undefined;
      const state = replayLedger(await ledger.entries());
      const to = undo && state.plan ? "roll-back" : direction;
      if (state.finished && state.plan?.direction === to) await current.claims.end(CUTOVER_CLAIM_ID);
      else expect(await run(to)).toEqual({ outcome: "finished" });
      const side = to === "forward" ? "nomad" : "legacy";
      expect([await clients.lease.holder(), clients.traffic_, clients.most, ledger.holder]).toEqual([
        side,
        side,
        1,
        undefined,
      ]);
    },
  };
}

function move(undoing: boolean): Scenario {
  const clients = new MoveDouble();
  const journal = new MemoryJournal(clients);
  const open = () => {
    const view = Object.create(clients) as MoveDouble;
    for (const part of ["host", "api", "source", "target", "snapshots", "keys", "app"] as const)
      Object.assign(view, { [part]: current.wrap(clients[part]) });
    Object.assign(view, { keys: { ...view.keys, hold: (id: string) => current.claims.take("data-move", id) } });
    return options(view, journal, { signal: current.signal });
  };
  const state = () => replayJournal(journal.entries()).state;
  return {
    prepare: async () => undoing && performMove(open()),
    start: () => (undoing ? undoMove(open(), true) : performMove(open())),
    needsClaim: () => !clients.state.running.worker,
    async recover({ undo }) {
      if ((undo || undoing) && state() !== "undone") await undoMove(open(), true);
      else if (state() === "open") await performMove(open());
      const { files, running, source, target } = clients.state;
      const moved = files["backend/.env"].includes(NEW_URL);
      expect([state(), running, (moved ? target : source).rows.trades]).toEqual([
        moved ? "finished" : "undone",
        { worker: true, api: true },
        ["t1", "t2"],
      ]);
    },
  };
}

/** Returns a scenario that runs every step of a restore plan, in memory. */
function restorePlan(): Scenario {
  const [clients, nodes] = [new OperationsDouble(), twoNodes()];
  const start = () =>
    runRestore(plan("in-place"), current.wrap(clients), {
      claim: () => current.claims.take("restore", RESTORE_CONSUL_LOCK_ID),
      signal: current.signal,
      progress: silentProgress,
      convexDatabase: "tv_goldviewfx",
      bytes: 3,
      gvfx: "gvfx",
    });
  return {
    start,
    needsClaim: () => !clients.running || clients.data === "restored",
    async recover() {
      expect([(await start()).outcome, clients.data, clients.running]).toEqual(["done", "restored", true]);
      expect((await nodes.gvfx("restore", "--start")).code).toBe(0);
    },
    remove: () => nodes.remove(),
  };
}

const IN_PLACE = ["--in-place", "--snapshot", "01234567"];
const UNDO = ["--undo"];

/**
 * Returns a scenario that runs the restore commands, with their shell scripts and the node's mutex, on local folders.
 */
function restoreCommand(args: readonly string[]): Scenario {
  const nodes = twoNodes(() => current.call());
  const list = (path: string) => (existsSync(nodes.at(path)) ? readdirSync(nodes.at(path)) : []);
  const volumes = () => RESTORED_VOLUMES.flatMap(list);
  const run = (flags: readonly string[]) => {
    const takeOver = list(".gvfx-restore-owner").flatMap((id) => ["--take-over", id]);
    return nodes.gvfx("restore", ...flags, ...takeOver, "--confirm", "production");
  };
  const isWorkerStopped = () => nodes.calls.findLast((line) => line.endsWith(JOBS.worker))?.startsWith("stop") === true;
  return {
    async prepare() {
      for (const volume of RESTORED_VOLUMES) {
        nodes.put(`${volume}/${args === UNDO ? "new" : "old"}`);
        if (args === UNDO) nodes.put(`${volume}.before-restore-20261126T110000Z/old`);
      }
      if (args === IN_PLACE) await nodes.prove();
    },
    start: () => run(args),
    needsClaim: isWorkerStopped,
    async recover({ undo }) {
      const wanted = undo || args === UNDO ? "old" : "new";
      if (volumes()[0] !== wanted) expect((await run(wanted === "old" ? UNDO : IN_PLACE)).code).toBe(0);
      // --start takes no mutex, so one that a dead run left needs another command.
      else if (list(".gvfx-restore-owner").length > 0) await run(["--discard-old", "--beside"]);
      expect((await nodes.gvfx("restore", "--start")).code).toBe(0);
      expect([volumes(), isWorkerStopped(), list(".gvfx-restore-owner")]).toEqual([[wanted, wanted], false, []]);
    },
    remove: () => nodes.remove(),
  };
}

function rotation(...what: string[]): Scenario {
  const [file, nomad] = [new FileDouble(), new NomadDouble()];
  const deployer = new DeployerDouble(file, nomad);
  const start = async () => {
    const command = rotateCommand(() => environment, {
      variables: {},
      logError: silent,
      file: () => file,
      syncCaFile: async () => false,
      certificateExpiry: async () => undefined,
      deployer: () => current.wrap(deployer, ["synthesize", "hasChanges", "apply", "outputs"]),
      management: () => current.wrap(nomad),
    });
    let error = "";
    await parsed(command, [...what, "--confirm", environment.name], (text) => (error = text));
    return error;
  };
  return {
    start,
    async recover() {
      let error = await start();
      // The rotation ended after it wrote a step, and before it recorded that step's configuration.
      if (error.includes("completes the current step")) {
        await deployer.apply("foundation");
        error = await start();
      }
      if (error.includes("interrupted in its last deploy")) await deployer.apply("foundation");
      else expect(error).toBe("");
      const { authority, managementToken } = file.rotation;
      expect(Math.max(authority.used, managementToken)).toBeGreaterThan(1);
      expect([deployer.deployedRotation, authority.accepted, [...nomad.tokens]]).toEqual([
        file.rotation,
        [authority.used],
        [`secret-${managementToken}`],
      ]);
    },
  };
}

function secrets(): Scenario {
  const vault = new KeyValueDouble().fill("ab".repeat(32));
  const jobs = new JobsDouble({ [JOBS.api]: 2, [JOBS.worker]: 1 });
  const replicas = [...jobs.copiesOf.values()].flat().map(({ id }) => id);
  const open = () => ({ restarter: current.wrap(jobs), say: silent, claim: () => current.claims.take("restart") });
  const start = () =>
    rotateSecrets(["BINGX_API_KEY"], {
      ...open(),
      env: environment,
      store: new VaultSecretStore(current.wrap(vault), "gvfx"),
      given: async () => "new",
    });
  return {
    start,
    async recover() {
      await (vault.writes.length > 0 ? restartJobs([JOBS.api, JOBS.worker], open()) : start());
      expect([vault.field("BINGX_API_KEY"), jobs.stopped]).toEqual(["new", expect.arrayContaining(replicas)]);
    },
  };
}

/** @returns how many calls the interrupted command made */
async function play(
  scenario: Scenario,
  undo: boolean,
  fault?: ConstructorParameters<typeof ProcessDouble>[1],
): Promise<number> {
  const kv = new MemoryKv();
  try {
    await (current = new ProcessDouble(kv)).run(async () => scenario.prepare?.());
    await (current = new ProcessDouble(kv, fault)).run(() => scenario.start());
    const { calls, killed } = current;
    const claims = await claimsIn(kv).all();
    if (scenario.needsClaim?.()) expect(claims).toHaveLength(1);
    if (!killed) expect(claims.filter(({ beat, downtime }) => beat !== null || downtime)).toEqual([]);
    await (current = new ProcessDouble(kv)).run(() => scenario.recover({ undo, killed }));
    expect(kv.value).toBeUndefined();
    return calls;
  } finally {
    scenario.remove?.();
  }
}

// Scenarios that start shells get fewer runs.
test.each<readonly [string, number, () => Scenario]>([
  ["cutover", 60, () => cutover("forward")],
  ["rollback", 40, () => cutover("roll-back")],
  ["data move", 100, () => move(false)],
  ["data move undo", 60, () => move(true)],
  ["restore plan", 40, restorePlan],
  ["restore --in-place", 8, () => restoreCommand(IN_PLACE)],
  ["restore --undo", 8, () => restoreCommand(UNDO)],
  ["rotate keys", 60, () => rotation("ca", "gossip-key", "certificates", "deployer")],
  ["rotate management-token", 60, () => rotation("management-token")],
  ["secrets rotate", 60, secrets],
])(
  "after a fault is injected at any call of the procedure '%s', resuming or undoing it completes and releases its locks",
  async (_, numRuns, create) => {
    const calls = await play(create(), false);
    const faults = fc.record({ kind: fc.constantFrom(...FAULTS), call: fc.nat(calls - 1) });
    await fc.assert(
      fc.asyncProperty(faults, fc.boolean(), async (fault, undo) => void (await play(create(), undo, fault))),
      { numRuns, unbiased: true, endOnFailure: true },
    );
  },
);
