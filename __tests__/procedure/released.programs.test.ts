/**
 * Procedures that were killed under releases 6530c7e and 1.3.0 (267237fa) resume, and can be undone. Each release's
 * code wrote its fixtures, on its doubles; only the host name was replaced. Do not regenerate them with newer
 * code.
 */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { RESTORED_VOLUMES } from "../../scripts/data/restore/types";
import { JournalFile } from "../../migration/data-move/journal";
import { performMove, undoMove } from "../../migration/data-move/procedure";
import { replayJournal } from "../../migration/data-move/state";
import { takeClaimOrAskToContinueWithout } from "../../scripts/procedure/open-claims";
import { twoNodes } from "../data/restore/support/two-nodes";
import { ClientsDouble as CutoverDouble } from "../migration/cutover/support/clients-double";
import { MemoryLedger } from "../migration/cutover/support/memory-ledger";
import { perform } from "../migration/cutover/support/procedure";
import { options } from "../migration/data-move/support/run-move";
import { type State } from "../migration/data-move/support/fake-state";
import { ClientsDouble as MoveDouble, NEW_URL } from "../migration/data-move/support/clients-double";
import { claimsIn, MemoryKv } from "./support/memory-kv";
import cutoverOf6530c7e from "./release-6530c7e/cutover.json";
import cutoverOf130 from "./release-267237fa/cutover.json";
import moveOf6530c7e from "./release-6530c7e/move.json";
import moveOf130 from "./release-267237fa/move.json";
import restoreOf6530c7e from "./release-6530c7e/restore.json";
import restoreOf130 from "./release-267237fa/restore.json";

jest.mock("../../scripts/procedure/open-claims");

let cleanUp: (() => void) | undefined;
afterEach(() => cleanUp?.());

describe.each([
  { release: "6530c7e", cutover: cutoverOf6530c7e, move: moveOf6530c7e, restore: restoreOf6530c7e },
  { release: "1.3.0", cutover: cutoverOf130, move: moveOf130, restore: restoreOf130 },
])("under release $release", ({ cutover, move, restore }) => {
  test.each([
    ["forward", "nomad"],
    ["roll-back", "legacy"],
  ] as const)(
    "a cutover that was killed while no worker ran can be completed in the direction '%s'",
    async (direction, side) => {
      const [kv, ledger] = [new MemoryKv({ value: cutover.claims }), new MemoryLedger()];
      ledger.texts.push(...cutover.ledger);
      const clients = new CutoverDouble();
      Object.assign(clients, cutover.clients, { running: new Set(cutover.clients.running) });
      expect(await perform(ledger, clients, direction, { claims: claimsIn(kv) })).toEqual({ outcome: "finished" });
      expect([await clients.lease.holder(), clients.traffic_, clients.most, kv.value]).toEqual([
        side,
        side,
        1,
        undefined,
      ]);
      expect(ledger.lines().filter((line) => line === "began stop-legacy-worker")).toHaveLength(1);
    },
  );

  test.each(["finished", "undone"])("a data move that was killed during its import can be %s", async (end) => {
    const folder = mkdtempSync(join(tmpdir(), "gvfx-released-"));
    cleanUp = () => rmSync(folder, { recursive: true, force: true });
    writeFileSync(join(folder, "journal.jsonl"), `${move.journal.join("\n")}\n`);
    const { state, disk, internals } = structuredClone(move);
    const clients = new MoveDouble(state as unknown as State);
    Object.assign(clients, internals, { disk: new Map(Object.entries(disk)) });
    const journal = new JournalFile(folder, () => clients.clock.now());
    const moved = end === "finished";
    await (moved ? performMove(options(clients, journal)) : undoMove(options(clients, journal), false));
    expect([replayJournal(journal.entries()).state, state.running, state.lock]).toEqual([
      end,
      { worker: true, api: true },
      undefined,
    ]);
    expect(state.files["backend/.env"].includes(NEW_URL)).toBe(moved);
    expect(clients.state[moved ? "target" : "source"].rows.trades).toEqual(["t1", "t2"]);
    expect(journal.entries().filter((entry) => entry.event === "begin" && entry.step === "export")).toHaveLength(1);
  });

  test.each([
    ["--in-place --snapshot 01234567", "new"],
    ["--undo", "old"],
  ])(
    "a restore that was killed after only one of its two volumes can be completed with `restore %s`",
    async (flags, data) => {
      const kv = new MemoryKv({ value: restore.claims });
      jest.mocked(takeClaimOrAskToContinueWithout).mockImplementation((_, ...args) => claimsIn(kv).take(...args));
      const nodes = twoNodes();
      cleanUp = () => nodes.remove();
      for (const [path, content] of Object.entries(restore.files)) nodes.put(path, content);
      for (const job of restore.stopped) nodes.stopped.add(job);
      const owner = Object.keys(restore.files).find((path) => path.startsWith(".gvfx-restore-owner/"))!;
      const run = async (args: string) => (await nodes.gvfx("restore", ...args.split(" "))).code;
      expect([await run("--start"), nodes.calls]).toEqual([2, []]);
      expect([await run(`${flags} --confirm production --take-over ${basename(owner)}`), await run("--start")]).toEqual(
        [0, 0],
      );
      expect(RESTORED_VOLUMES.flatMap((volume) => readdirSync(nodes.at(volume)))).toEqual([data, data]);
      expect([nodes.stopped.size, existsSync(nodes.at(owner, "..")), kv.value]).toEqual([0, false, undefined]);
    },
  );
});
