/** The steps of a data move, in execution order. */
import type { DataMoveStepResults } from "./facts";
import type { DataMoveStep } from "./step";
import { copyFullSnapshotToNodesStep } from "./steps/archive";
import { checkNodeDiskSpaceStep, takeBaseBackupStep } from "./steps/capacity";
import {
  closeInterruptedIngestionRunsStep,
  compareCopiedDataStep,
  exportLegacyConvexStep,
  importIntoTargetConvexStep,
  copyTimescaleStep,
  validateImportedDataStep,
} from "./steps/data";
import { eraseTargetConvexStep } from "./steps/erase";
import { stopLegacyWorkerAndApiStep } from "./steps/stop-writers";
import { verifyLegacyConvexIdleStep } from "./steps/write-activity";
import { reconcileOpenOrdersStep } from "./steps/open-orders";
import { haltTradingStep, recordKillSwitchStep } from "./steps/kill-switch";
import { preflightStep } from "./steps/preflight";
import {
  announceTradingHaltStep,
  deployFunctionsStep,
  backUpTargetDatabasesStep,
  rehearseConvexExportStep,
  copyConvexEnvVariablesStep,
} from "./steps/prepare";
import {
  recordDataMovePassedStep,
  finalizeDataMoveReportStep,
  resumeTradingStep,
  startLegacyWorkerAndApiStep,
  switchDatabaseUrlsStep,
  verifyWorkerWritesToNewConvexStep,
} from "./steps/thaw";

export const MOVE_STEPS: readonly DataMoveStep<keyof DataMoveStepResults>[] = [
  preflightStep,
  rehearseConvexExportStep,
  backUpTargetDatabasesStep,
  eraseTargetConvexStep,
  deployFunctionsStep,
  copyConvexEnvVariablesStep,
  checkNodeDiskSpaceStep,
  announceTradingHaltStep,
  // The following steps halt trading.
  recordKillSwitchStep,
  haltTradingStep,
  reconcileOpenOrdersStep,
  // From here on, the legacy worker and API are stopped.
  stopLegacyWorkerAndApiStep,
  verifyLegacyConvexIdleStep,
  exportLegacyConvexStep,
  importIntoTargetConvexStep,
  validateImportedDataStep,
  compareCopiedDataStep,
  copyTimescaleStep,
  closeInterruptedIngestionRunsStep,
  recordDataMovePassedStep,
  switchDatabaseUrlsStep,
  // From here on, the legacy processes write to the platform's Convex, and an undo discards those writes.
  startLegacyWorkerAndApiStep,
  verifyWorkerWritesToNewConvexStep,
  resumeTradingStep,
  copyFullSnapshotToNodesStep,
  finalizeDataMoveReportStep,
  takeBaseBackupStep,
];
