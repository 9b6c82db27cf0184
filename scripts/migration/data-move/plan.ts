/** The steps of a data move, in execution order. */
import type { MoveFacts } from "./facts";
import type { Step } from "./step";
import {
  closeIngestionRunsStep,
  compareStep,
  exportStep,
  importStep,
  copyTimescaleStep,
  validateStep,
} from "./steps/data";
import {
  haltTradingStep,
  recordKillSwitchStep,
  settleOrdersStep,
  verifyNoWritesStep,
  stopWritersStep,
} from "./steps/freeze";
import { preflightStep } from "./steps/preflight";
import {
  announceFreezeStep,
  deployFunctionsStep,
  backUpTargetStep,
  trialExportStep,
  copyVariablesStep,
} from "./steps/prepare";
import {
  recordEvidenceStep,
  finalizeEvidenceRecordStep,
  resumeTradingStep,
  startWritersStep,
  switchDatabaseUrlsStep,
  verifyWritesStep,
} from "./steps/thaw";

export const MOVE_STEPS: readonly Step<keyof MoveFacts>[] = [
  preflightStep,
  trialExportStep,
  backUpTargetStep,
  deployFunctionsStep,
  copyVariablesStep,
  announceFreezeStep,
  // These steps halt trading.
  recordKillSwitchStep,
  haltTradingStep,
  settleOrdersStep,
  // From here on, the legacy worker and API are stopped.
  stopWritersStep,
  verifyNoWritesStep,
  exportStep,
  importStep,
  validateStep,
  compareStep,
  copyTimescaleStep,
  closeIngestionRunsStep,
  recordEvidenceStep,
  switchDatabaseUrlsStep,
  // From here on, the legacy processes write to the platform's Convex, and an undo discards those writes.
  startWritersStep,
  verifyWritesStep,
  resumeTradingStep,
  finalizeEvidenceRecordStep,
];
