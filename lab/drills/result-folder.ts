/** Stores a drill's results. They are rewritten after each run, so that an interrupted drill can resume. */
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { replaceFile } from "../../scripts/systems/replace-file";
import type { DrillReport } from "./result";

const DRILL_RESULTS_FOLDER = ".gvfx/lab/drill";
const RESULT_FILE = "result.json";

export class ResultFolder {
  constructor(readonly path: string) {}

  /** Creates the results folder for a new drill, named after its start time. */
  static create(createdAt: string, parent = DRILL_RESULTS_FOLDER): ResultFolder {
    const path = join(parent, createdAt.replace(/\..*$/, "").replaceAll(":", "-"));
    mkdirSync(path, { recursive: true });
    return new ResultFolder(path);
  }

  /** Returns the newest folder that has results. @throws Error if there is none */
  static newest(parent = DRILL_RESULTS_FOLDER): ResultFolder {
    const names = existsSync(parent)
      ? readdirSync(parent)
          .filter((name) => existsSync(join(parent, name, RESULT_FILE)))
          .sort()
      : [];
    const last = names.at(-1);
    if (last === undefined)
      throw new ProblemError(
        "no-drill",
        { folder: parent },
        `there is no drill in ${parent} to resume; start one with: npm run gvfx -- drill singleton`,
      );
    return new ResultFolder(join(parent, last));
  }

  /** Reads the drill report. @throws Error if the folder has none */
  read(): DrillReport {
    const file = join(this.path, RESULT_FILE);
    if (!existsSync(file))
      throw new ProblemError(
        "no-drill",
        { folder: this.path },
        `${this.path} contains no drill results (there is no ${RESULT_FILE} in it); results are in ${DRILL_RESULTS_FOLDER}`,
      );
    return JSON.parse(readFileSync(file, "utf8")) as DrillReport;
  }

  write(report: DrillReport): void {
    replaceFile(join(this.path, RESULT_FILE), `${JSON.stringify(report, null, 1)}\n`);
  }
}
