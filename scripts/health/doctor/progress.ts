/** Shows the progress of `gvfx doctor` on a terminal, one line per checked node or service. */
import { listenForNotices } from "../../command/notices";
import type { DoctorCheck } from "./check";
import type { DoctorCheckResult } from "./runner";

interface DoctorProgressDisplay {
  /** Updates the display. Call it as each check finishes. */
  readonly onResult: (result: DoctorCheckResult) => void;
  /** Resolves once all checks have finished and the display is cleared. */
  readonly done: () => Promise<void>;
}

export const SILENT_PROGRESS_DISPLAY: DoctorProgressDisplay = {
  onResult: () => undefined,
  done: async () => undefined,
};

/** Starts the progress display. listr2 is imported lazily, because piped output does not need it. */
export async function startTerminalProgress(checks: readonly DoctorCheck[]): Promise<DoctorProgressDisplay> {
  const { Listr } = await import("listr2");
  const targets = [...new Set(checks.map((check) => check.target))].map((target) => {
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    return {
      target,
      total: checks.filter((check) => check.target === target).length,
      ended: 0,
      show: (_title: string): void => undefined,
      finish,
      finished,
    };
  });
  const title = ({ target, ended, total }: (typeof targets)[number]): string => `${target}: ${ended} of ${total}`;
  const list = new Listr(
    [
      ...targets.map((entry) => ({
        title: title(entry),
        task: (_context: unknown, task: { title: string }): Promise<void> => {
          entry.show = (text) => (task.title = text);
          return entry.finished;
        },
      })),
      {
        task: (_context: unknown, task: { title: string }): Promise<void> =>
          showNotices(
            task,
            targets.map(({ finished }) => finished),
          ),
      },
    ],
    // Disable listr2's signal listeners, because doctor handles Ctrl-C itself and reports the results so far.
    { concurrent: true, registerSignalListeners: false, rendererOptions: { clearOutput: true } },
  );
  const running = list.run();
  return {
    onResult: ({ check }) => {
      const entry = targets.find(({ target }) => target === check.target);
      if (!entry) return;
      entry.ended += 1;
      entry.show(title(entry));
      if (entry.ended === entry.total) entry.finish();
    },
    done: async () => void (await running),
  };
}

/** Shows notices in the last row of the progress display. The row stays hidden until the first notice. */
async function showNotices(task: { title: string }, until: readonly Promise<void>[]): Promise<void> {
  const notices: string[] = [];
  const stopListening = listenForNotices((text) => {
    notices.push(text);
    task.title = notices.join("\n");
  });
  await Promise.all(until);
  stopListening();
}
