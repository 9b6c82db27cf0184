/** Runs the singleton drill from setup to report. Used by the command and the end-to-end tests. */
import { join } from "node:path";
import type { Environment } from "../../environments/schema";
import { replaceFile } from "../../scripts/systems/replace-file";
import type { DrillCase } from "./case";
import { DRILL_CASES } from "./cases";
import { updateReportForResumedDrill, removeCaseResultsFromReport } from "./resume";
import { currentCommit, collectDrillHostInfo, listLeaseAndNomadTimingSettings } from "./run-conditions";
import { runDrill } from "./drill";
import { openDrillLab, type DrillLabSession } from "./local-lab";
import type { DrillProgressDisplay } from "./progress";
import { serializeFullReport } from "./report/json";
import { renderDrillReportPage } from "./report/page";
import type { DrillReport } from "./result";
import { ResultFolder } from "./result-folder";
import type { Lab } from "../environments/schema";

interface SingletonDrillOptions {
  readonly cases: readonly DrillCase[];
  /** Requested cases that --skip-long skips. The report lists them as not run. */
  readonly leftOut?: readonly DrillCase[];
  readonly repetitions: number;
  /**
   * Resumes the newest drill. The value "its" keeps that drill's original cases and repetitions; "these" takes them
   * from these options, which may add repetitions.
   * @default start a new drill
   */
  readonly resume?: "its" | "these";
  /** Cases whose runs are repeated when a drill resumes. @default none */
  readonly again?: readonly DrillCase[];
  readonly progress: DrillProgressDisplay;
  readonly signal: AbortSignal;
  /** Opens the lab to drill. @default the local lab */
  readonly open?: (...at: Parameters<typeof openDrillLab>) => Promise<Omit<DrillLabSession, "workers">>;
  /** Folder that contains every drill's results folder. @default .gvfx/lab/drill */
  readonly parent?: string;
}

interface FinishedDrill {
  readonly report: DrillReport;
  readonly folder: string;
}

export async function runSingletonDrill(
  env: Environment,
  lab: Lab,
  options: SingletonDrillOptions,
): Promise<FinishedDrill> {
  const { cases, repetitions, resume: goOn, again = [], progress, signal, open = openDrillLab, parent } = options;
  // Load the earlier drill before changing the lab, so that the command fails immediately if that drill cannot resume.
  const earlier = goOn ? ResultFolder.newest(parent) : undefined;
  const begun =
    earlier &&
    updateReportForResumedDrill(removeCaseResultsFromReport(earlier.read(), again), {
      commit: await currentCommit(),
      values: listLeaseAndNomadTimingSettings(env),
    });
  const opened = await open(env, lab, { signal, say: (line) => progress.say(line) });
  try {
    const report = begun ?? (await newReport(env, options, opened));
    const folder = earlier ?? ResultFolder.create(report.createdAt, parent);
    const wanted =
      goOn === "these"
        ? { cases, repetitions }
        : {
            cases: DRILL_CASES.filter(({ id }) => report.settings.cases.includes(id)),
            repetitions: report.settings.repetitions,
          };
    const finished = await runDrill(report, {
      ...wanted,
      scene: opened.scene,
      progress,
      keep: (now) => folder.write(now),
      today: () => new Date(),
    });
    writeDrillReportFiles(folder.path, finished);
    return { report: finished, folder: folder.path };
  } finally {
    await opened.close();
  }
}

async function newReport(
  env: Environment,
  { cases, leftOut = [], repetitions }: Pick<SingletonDrillOptions, "cases" | "leftOut" | "repetitions">,
  { engineVersion, realConvex }: Pick<DrillLabSession, "engineVersion" | "realConvex">,
): Promise<DrillReport> {
  return {
    createdAt: new Date().toISOString(),
    commit: await currentCommit(),
    settings: {
      environment: env.name,
      cases: cases.map(({ id }) => id),
      repetitions,
      values: listLeaseAndNomadTimingSettings(env),
    },
    machine: collectDrillHostInfo(engineVersion),
    ...(realConvex && { realConvex }),
    runs: [],
    notRun: leftOut.map(({ id, title }) => ({ caseId: id, title, why: "skipped by --skip-long: it takes minutes" })),
  };
}

/** Writes report.html and report.json, and returns the path of report.html. */
export function writeDrillReportFiles(folder: string, report: DrillReport): string {
  const page = join(folder, "report.html");
  replaceFile(page, renderDrillReportPage(report));
  replaceFile(join(folder, "report.json"), serializeFullReport(report));
  return page;
}
