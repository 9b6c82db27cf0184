/** Runs moves in memory, with a journal that survives the death of its writer. */
import type { JournalEntry, DataMoveJournal, NewJournalEntry } from "../../../scripts/migration/data-move/journal";
import { performMove, undoMove, type MoveRunOptions } from "../../../scripts/migration/data-move/procedure";
import { replayJournal } from "../../../scripts/migration/data-move/state";
import type { MoveSettings } from "../../../scripts/migration/data-move/step";
import { runPreflight } from "../../../scripts/migration/data-move/steps/preflight";
import { silentProgress } from "../../../scripts/command/progress";
import { FakeWorld, Killed, SETTINGS } from "./fake-world";

export class MemoryJournal implements DataMoveJournal {
  /** Number of entries after which the operator's machine dies. */
  dieAfter = Infinity;
  readonly lines: JournalEntry[] = [];

  /** @param world dies together with the journal's writer */
  constructor(
    private readonly world: FakeWorld,
    replaceEverything = false,
    appCannotTrade = false,
    move = "m1",
  ) {
    this.lines.push({
      at: "2026-02-01T11:59:00.000Z",
      event: "start",
      move,
      environment: "test",
      options: { replaceEverything, appCannotTrade, app: "abc of git" },
    });
  }

  entries(): readonly JournalEntry[] {
    return this.lines;
  }

  append(entry: NewJournalEntry): void {
    if (this.world.dead) throw new Killed();
    this.lines.push({
      at: new Date(Date.parse("2026-02-01T12:00:00Z") + this.lines.length * 1_000).toISOString(),
      ...entry,
    } as JournalEntry);
    if (this.lines.length > this.dieAfter) {
      this.world.dead = true;
      throw new Killed();
    }
  }
}

export function options(
  world: FakeWorld,
  journal: DataMoveJournal,
  overrides: Partial<MoveRunOptions> = {},
): MoveRunOptions {
  return {
    world,
    journal,
    settings: SETTINGS,
    folder: "/moves/m1",
    progress: silentProgress,
    say: (line) => void world.said.push(line),
    signal: new AbortController().signal,
    ...overrides,
  };
}

/** Runs a move to its end, resuming it after the configured kill. */
export async function moveThroughDeath(world: FakeWorld, journal: MemoryJournal): Promise<void> {
  await performMove(options(world, journal)).catch((error: unknown) => {
    if (!world.dead) throw error;
  });
  revive(world, journal);
  if (replayJournal(journal.entries()).state === "open") await performMove(options(world, journal));
}

export async function undoThroughDeath(world: FakeWorld, journal: MemoryJournal, giveUp = false): Promise<void> {
  await undoMove(options(world, journal), giveUp).catch((error: unknown) => {
    if (!world.dead) throw error;
  });
  revive(world, journal);
  if (replayJournal(journal.entries()).state !== "undone") await undoMove(options(world, journal), giveUp);
}

/** Restarts the operator's machine after a kill. */
export function revive(world: FakeWorld, journal: MemoryJournal): void {
  world.dead = false;
  world.killAt = undefined;
  journal.dieAfter = Infinity;
}

/** Plants a defect. */
export type Plant = (world: FakeWorld) => void;

/** Returns the blockers that a move finds before it changes anything. */
export async function problems(
  plant: Plant,
  settings: Partial<MoveSettings> = {},
  world = new FakeWorld(),
): Promise<readonly string[]> {
  plant(world);
  return (
    await runPreflight({
      world,
      settings: { ...SETTINGS, ...settings },
      options: { replaceEverything: false, appCannotTrade: false, app: "" },
    })
  ).problems;
}
