/** The steps of a data move, in execution order. */
import type { Facts } from "./facts";
import type { Step } from "./step";
import { closeRuns, compare, exportData, importData, moveTimescale, validate } from "./steps/data";
import { haltTrading, noteTrading, orders, quiet, stop } from "./steps/freeze";
import { preflight } from "./steps/preflight";
import { announce, functions, keepTarget, trial, variables } from "./steps/prepare";
import { evidence, record, resumeTrading, start, switchUrl, writing } from "./steps/thaw";

export const PLAN: readonly Step<keyof Facts>[] = [
  preflight,
  trial,
  keepTarget,
  functions,
  variables,
  announce,
  // These steps halt trading.
  noteTrading,
  haltTrading,
  orders,
  // From here on, the legacy worker and API are stopped.
  stop,
  quiet,
  exportData,
  importData,
  validate,
  compare,
  moveTimescale,
  closeRuns,
  evidence,
  switchUrl,
  // From here on, an undo discards new writes.
  start,
  writing,
  resumeTrading,
  record,
];
