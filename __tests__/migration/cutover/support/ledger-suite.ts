/** The ledger's contract tests, which run against both the Nomad double and a real Nomad. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CUTOVER_LEDGER_PATH_PREFIX } from "../../../../contracts/variables";
import { EMPTY_LEDGER_HEAD, findLedgerHead } from "../../../../migration/cutover/ledger-entry";
import { LedgerConflictError } from "../../../../migration/cutover/ledger";
import { NomadVariableLedger } from "../../../../migration/cutover/nomad-ledger";
import { NomadApi, type NomadEndpoint } from "../../../../scripts/systems/nomad/api";
import { NomadVariablesClient } from "../../../../scripts/systems/nomad/variables";
import { run, Clients } from "./small-cutover";
import { createWait } from "../../../support/wait";

/**
 * Defines the ledger tests for one Nomad.
 * @param endpoint called in every test, because the address is known only after a beforeAll
 * @param wait lets the given number of milliseconds pass
 */
export function ledgerTests(endpoint: () => NomadEndpoint, wait: (ms: number) => Promise<void> = sleep): void {
  const until = createWait({ ms: 10_000, everyMs: 100, clock: { now: () => Date.now(), wait } });
  let folder: string;
  const processes = new Set<number>();
  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-ledger-"));
    processes.clear();
    const variables = new NomadVariablesClient(endpoint());
    for (const path of await variables.list(CUTOVER_LEDGER_PATH_PREFIX)) await variables.remove(path);
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  const ask = (method: "GET" | "PUT" | "DELETE", path: string, body?: unknown) =>
    new NomadApi(endpoint()).send(path, { method, body });
  /** Returns a ledger client for the given operator, process and machine. */
  const ledger = (by = "operator@laptop", pid = 1, machine = by): NomadVariableLedger => {
    processes.add(pid);
    return new NomadVariableLedger({
      variables: new NomadVariablesClient(endpoint()),
      folder: join(folder, machine),
      by,
      pid,
      alive: (other) => processes.has(other),
    });
  };

  test("ledger entries written by one operator are read by another in the order in which they were written", async () => {
    const writer = ledger();
    const first = await writer.append(EMPTY_LEDGER_HEAD, { kind: "began", step: "preflight" });
    const second = await writer.append(first, {
      kind: "ended",
      step: "preflight",
      verdict: "pass",
      detail: 'quotes " and ü',
      facts: { nodes: 2, healthy: true },
    });
    for (let n = 0; n < 12; n++)
      await writer.append(findLedgerHead(await writer.entries()), { kind: "began", step: `s${n}` });
    const read = await ledger("other@desk", 2).entries();
    expect(read.slice(0, 2)).toEqual([first, second]);
    expect(read.slice(2).map(({ body }) => body)).toEqual(
      Array.from({ length: 12 }, (_, n) => ({ kind: "began", step: `s${n}` })),
    );
  });

  test("when two clients append at the same ledger position at once, one gets a conflict error and only one entry is stored", async () => {
    const both = await Promise.allSettled([
      ledger().append(EMPTY_LEDGER_HEAD, { kind: "began", step: "a" }),
      ledger("other@desk", 2).append(EMPTY_LEDGER_HEAD, { kind: "began", step: "b" }),
    ]);
    expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
    expect(both.find(({ status }) => status === "rejected")).toMatchObject({ reason: expect.any(LedgerConflictError) });
    expect(await ledger().entries()).toHaveLength(1);
  });

  test("a second operator sees the lock's holder and start time, and gets the lock once it is released", async () => {
    const held = await ledger().lock();
    if (!held.held) throw new Error("the lock is not free");
    const other = ledger("other@desk", 2);
    expect(await other.lock()).toEqual({
      held: false,
      who: "operator@laptop, process 1",
      since: expect.stringMatching(/^20\d\d-.*Z$/),
    });
    await held.release();
    const theirs = await other.lock();
    expect(theirs.held).toBe(true);
    if (theirs.held) await theirs.release();
  });

  test("after the lock's holder is killed, a new run on the same machine gets the lock at once, while another machine is still refused", async () => {
    expect((await ledger().lock()).held).toBe(true);
    processes.delete(1);
    expect((await ledger("other@desk", 2).lock()).held).toBe(false);
    const again = await ledger("operator@laptop", 3).lock();
    expect(again.held).toBe(true);
    if (again.held) await again.release();
  });

  test("the lock of a process killed on another machine expires after 10 s plus the lock delay", async () => {
    await ask("PUT", `/v1/var/${CUTOVER_LEDGER_PATH_PREFIX}/lock?lock-acquire`, {
      Path: `${CUTOVER_LEDGER_PATH_PREFIX}/lock`,
      Namespace: endpoint().namespace,
      Items: { by: "dead@gone", pid: "9", since: "2026-01-01T12:00:00.000Z" },
      Lock: { ID: "5e0ac6a0-0000-4000-8000-000000000001", TTL: "10s", LockDelay: "1s" },
    });
    expect(await ledger().lock()).toMatchObject({ held: false, who: "dead@gone, process 9" });
    const began = Date.now();
    for (;;) {
      const lock = await ledger().lock();
      if (lock.held) {
        await lock.release();
        break;
      }
      // The limit covers Nomad's own allowance of twice the TTL, plus a margin for a busy machine.
      if (Date.now() - began > 40_000) throw new Error("the lock of who is gone is still there after 40 s");
      await wait(500);
    }
  });

  test("a held lock is renewed beyond its TTL, and its holder is notified when it is lost", async () => {
    const held = await ledger().lock();
    if (!held.held) throw new Error("the lock is not free");
    await wait(34_000);
    expect(held.signal.aborted).toBe(false);
    expect((await ledger("other@desk", 2).lock()).held).toBe(false);
    const { id } = JSON.parse(readFileSync(join(folder, "operator@laptop", "lock.json"), "utf8")) as { id: string };
    expect(
      (
        await ask("PUT", `/v1/var/${CUTOVER_LEDGER_PATH_PREFIX}/lock?lock-release`, {
          Path: `${CUTOVER_LEDGER_PATH_PREFIX}/lock`,
          Namespace: endpoint().namespace,
          Lock: { ID: id },
        })
      ).status,
    ).toBe(200);
    await until(() => held.signal.aborted, "the holder notices that it lost the lock");
    await held.release();
  });

  test("a whole cutover runs to its end on this ledger, whose last entry records that it finished", async () => {
    const kept = ledger();
    const clients = new Clients();
    expect(await run(kept, clients)).toEqual({ outcome: "finished" });
    expect(clients.changes).toEqual(["owner nomad", "traffic nomad"]);
    expect((await kept.entries()).at(-1)!.body).toEqual({ kind: "finished" });
  });
}
