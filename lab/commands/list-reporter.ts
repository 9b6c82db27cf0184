/**
 * Shows a procedure's steps as a live list on a terminal. The listr2 tasks only display progress; the procedure runner
 * executes the steps.
 */
import type { ListrTask } from "listr2";
import { listenForNotices } from "../../scripts/command/notices";
import { formatCompletedStep, type StepReporter, type StepDisplay } from "../../scripts/procedure/reporter";
import type { RunnableProcedureStep, ProcedureStepSequence } from "../../scripts/procedure/step";
import { errorMessage } from "../../scripts/command/format";
import { toPlainLine, toPlainText } from "../../scripts/command/plain-text";

const REDRAW_MS = 1_000;

/** Creates a reporter that shows the steps as a live list. Steps that are planned during the run are not listed. */
export async function createLiveStepListReporter(steps: ProcedureStepSequence): Promise<StepReporter> {
  // Import listr2 lazily, because piped output does not need it.
  const { Listr } = await import("listr2");
  const waiting: Row[] = [];
  const createTasks = (sequence: ProcedureStepSequence): ListrTask[] =>
    sequence.flatMap((step) => {
      if (typeof step === "function") return [];
      if ("parallel" in step) {
        const branches = step.parallel.map((branch) => createGroup(createTasks(branch), false));
        return createGroup(branches, true);
      }
      if (step.hidden) return [];
      const row = createRow(step);
      waiting.push(row);
      return row.task;
    });
  const list = new Listr(createTasks(steps), {
    rendererOptions: { collapseSubtasks: false },
    registerSignalListeners: false,
  });
  // Ignore the listr2 task list's rejection, because the runner throws the step's error itself.
  const drawn = list.run().catch(() => undefined);
  return {
    start(step) {
      // Take the first list row for this step that has not started, because a step may be listed several times.
      const index = waiting.findIndex((row) => row.step === step);
      return index < 0 ? undefined : waiting.splice(index, 1)[0];
    },
    async close() {
      for (const row of waiting) row.failed?.(new Error(`${row.step.title}: not run`));
      await drawn;
    },
  };
}

function createGroup(tasks: ListrTask[], concurrent: boolean): ListrTask {
  // After one parallel branch of steps fails, the others still run and report progress, so the task list must stay
  // open.
  return { task: (_, task) => task.newListr(tasks, { concurrent, exitOnError: !concurrent }) };
}

interface Row extends StepDisplay {
  readonly step: RunnableProcedureStep;
  readonly task: ListrTask;
}

function createRow(step: RunnableProcedureStep): Row {
  const title = toPlainLine(step.title);
  let shown: { output: string } | undefined;
  let end: (result: string | Error) => void;
  const ended = new Promise<string | Error>((resolve) => (end = resolve));
  return {
    step,
    report: (line) => void (shown && (shown.output = toPlainText(line))),
    done: (note, seconds) => end(toPlainText(formatCompletedStep(title, note, seconds))),
    failed: (error) => end(new Error(toPlainText(errorMessage(error)))),
    task: {
      title,
      async task(_, task) {
        shown = task;
        const began = Date.now();
        let notices = "";
        const stopListening = listenForNotices((text) => (notices += `\n${text}`));
        const redraw = () => (task.title = `${title} (${((Date.now() - began) / 1_000).toFixed(0)} s)${notices}`);
        const timer = setInterval(redraw, REDRAW_MS);
        const result = await ended;
        clearInterval(timer);
        stopListening();
        if (typeof result !== "string") throw result;
        task.title = result;
      },
    },
  };
}
