/** Runs moves in memory, with a journal that survives the death of its writer. */
import type { JournalEntry, DataMoveJournal, NewJournalEntry } from "../../../../migration/data-move/journal";
import { performMove, undoMove, type MoveRunOptions } from "../../../../migration/data-move/procedure";
import { replayJournal } from "../../../../migration/data-move/state";
import type { DataMoveSettings } from "../../../../migration/data-move/step";
import { runPreflight } from "../../../../migration/data-move/steps/preflight";
import { silentProgress } from "../../../../scripts/command/progress";
import { ClientsDouble, Killed, SETTINGS } from "./clients-double";

export class MemoryJournal implements DataMoveJournal {
  /** Number of entries after which the operator's machine dies. */
  dieAfter = Infinity;
  readonly lines: JournalEntry[] = [];

  /** @param clients dies together with the journal's writer */
  constructor(
    private readonly clients: ClientsDouble,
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
    if (this.clients.dead) throw new Killed();
    this.lines.push({
      at: new Date(Date.parse("2026-02-01T12:00:00Z") + this.lines.length * 1_000).toISOString(),
      ...entry,
    } as JournalEntry);
    if (this.lines.length > this.dieAfter) {
      this.clients.dead = true;
      throw new Killed();
    }
  }
}

export function options(
  clients: ClientsDouble,
  journal: DataMoveJournal,
  overrides: Partial<MoveRunOptions> = {},
): MoveRunOptions {
  return {
    clients,
    journal,
    settings: SETTINGS,
    folder: "/moves/m1",
    progress: silentProgress,
    say: (line) => void clients.said.push(line),
    signal: new AbortController().signal,
    ...overrides,
  };
}

/** Runs a move to its end, resuming it after the configured kill. */
export async function moveThroughDeath(clients: ClientsDouble, journal: MemoryJournal): Promise<void> {
  await performMove(options(clients, journal)).catch((error: unknown) => {
    if (!clients.dead) throw error;
  });
  revive(clients, journal);
  if (replayJournal(journal.entries()).state === "open") await performMove(options(clients, journal));
}

export async function undoThroughDeath(clients: ClientsDouble, journal: MemoryJournal, giveUp = false): Promise<void> {
  await undoMove(options(clients, journal), giveUp).catch((error: unknown) => {
    if (!clients.dead) throw error;
  });
  revive(clients, journal);
  if (replayJournal(journal.entries()).state !== "undone") await undoMove(options(clients, journal), giveUp);
}

/** Restarts the operator's machine after a kill. */
export function revive(clients: ClientsDouble, journal: MemoryJournal): void {
  clients.dead = false;
  clients.killAt = undefined;
  journal.dieAfter = Infinity;
}

/** Plants a defect. */
export type Plant = (clients: ClientsDouble) => void;

/** Returns the blockers that a move finds before it changes anything. */
export async function problems(
  plant: Plant,
  settings: Partial<DataMoveSettings> = {},
  clients = new ClientsDouble(),
): Promise<readonly string[]> {
  plant(clients);
  return (
    await runPreflight({
      clients,
      settings: { ...SETTINGS, ...settings },
      options: { replaceEverything: false, appCannotTrade: false, app: "" },
    })
  ).problems;
}
