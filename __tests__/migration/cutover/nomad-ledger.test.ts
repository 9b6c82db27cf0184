/** The ledger against a double of Nomad's variables; nomad-ledger.programs.test.ts has the same against Nomad. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { install, type Clock } from "@sinonjs/fake-timers";
import { CUTOVER_LEDGER_PATH_PREFIX } from "../../../contracts/variables";
import { NomadVariablesClient } from "../../../scripts/systems/nomad/variables";
import { EMPTY_LEDGER_HEAD } from "../../../migration/cutover/ledger-entry";
import { NomadVariableLedger } from "../../../migration/cutover/nomad-ledger";
import { ledgerTests } from "./support/ledger-suite";
import { NomadDouble } from "./support/nomad-double";

const nomad = new NomadDouble();
let address: string;
let clock: Clock;
/** Simulated time advances in steps of this size, and requests are answered between the steps. */
const STEP_MS = 500;
const pause = setTimeout;
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= STEP_MS) {
    clock.tick(Math.min(left, STEP_MS));
    await new Promise((done) => pause(done, 5));
  }
}

beforeAll(async () => {
  clock = install({ now: Date.now(), toNotFake: ["nextTick", "setImmediate", "queueMicrotask"] });
  address = await nomad.start();
});
afterAll(async () => {
  clock.uninstall();
  await nomad.stop();
});

const endpoint = () => ({ addresses: [address], namespace: "gvfx", token: "" });

describe("the cutover's ledger on a fake Nomad server", () => {
  ledgerTests(endpoint, pass);

  test("the cutover lock survives 20 s without a Nomad leader, and counts as lost after 35 s", async () => {
    const folder = mkdtempSync(join(tmpdir(), "gvfx-ledger-"));
    const variables = new NomadVariablesClient(endpoint());
    const lock = await new NomadVariableLedger({
      variables,
      folder,
      by: "operator@laptop",
      pid: 1,
      alive: () => true,
    }).lock();
    if (!lock.held) throw new Error("the lock is not free");
    const isLostAfterOutage = async (ms: number) => {
      nomad.leaderless = true;
      await pass(ms);
      const lost = lock.signal.aborted;
      nomad.leaderless = false;
      await pass(10_000);
      return [lost, lock.signal.aborted];
    };
    try {
      expect(await isLostAfterOutage(20_000)).toEqual([false, false]);
      expect(await isLostAfterOutage(35_000)).toEqual([true, true]);
    } finally {
      await lock.release();
      rmSync(folder, { recursive: true });
    }
  });

  test("retrying an append whose response was lost succeeds without a duplicate entry or a conflict error", async () => {
    const ledger = new NomadVariableLedger({
      variables: new NomadVariablesClient(endpoint()),
      folder: "/nowhere",
      by: "operator@laptop",
      pid: 1,
      alive: () => true,
      now: () => new Date(0),
    });
    nomad.losesNext = ({ method, path }) =>
      method === "PUT" && path === `/v1/var/${CUTOVER_LEDGER_PATH_PREFIX}/entry/000001`;
    await expect(ledger.append(EMPTY_LEDGER_HEAD, { kind: "began", step: "a" })).rejects.toThrow();
    expect(await ledger.append(EMPTY_LEDGER_HEAD, { kind: "began", step: "a" })).toMatchObject({ number: 1 });
    expect(await ledger.entries()).toHaveLength(1);
  });
});
