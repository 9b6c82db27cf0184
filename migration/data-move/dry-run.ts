/** `gvfx data move --dry-run`: prints the steps and the preflight's findings, and changes nothing. */
import { EXIT_CODE } from "../../scripts/command/exit-codes";
import type { CommandContext } from "../../scripts/systems/command-context";
import type { DataMoveSizeAndDurations } from "./estimate";
import type { MoveOptions } from "./journal";
import { MOVE_STEPS } from "./plan";
import { buildDataMoveSettings } from "./settings";
import { createDataMoveRefusalError } from "./step";
import {
  describeDiskCapacityForImport,
  describeSettingsComparison,
  describeSkippedTimescaleObject,
  runPreflight,
} from "./steps/preflight";
import { describeHaltEstimate } from "./steps/preflight-halt";
import type { DataMoveClients } from "./clients";

export async function performDataMoveDryRun(
  { env, printResult }: CommandContext,
  opened: DataMoveClients,
  options: MoveOptions,
  measurements: readonly DataMoveSizeAndDurations[],
): Promise<number> {
  const settings = buildDataMoveSettings(env);
  const findings = await runPreflight({
    clients: opened,
    settings,
    options,
    measurements,
  });
  const {
    problems,
    facts,
    capacity = null,
    estimate = null,
    estimateError,
    sqlite,
    settingDifferences,
    settingsError,
  } = findings;
  const steps = MOVE_STEPS.map(({ id, title, phase }) => ({ step: id, title, phase }));
  const leftBehind = facts?.leftBehind;
  printResult(
    {
      environment: env.name,
      problems,
      steps,
      estimate,
      estimateError,
      sqlite,
      archive: findings.archive,
      alternatives: findings.alternatives,
      risk: findings.risk,
      unreadRows: findings.unreadRows,
      capacity,
      settingDifferences,
      settingsError,
      ...(leftBehind && { leftBehind }),
    },
    () =>
      [
        ...MOVE_STEPS.map(({ title, phase }, index) => `  ${`${index + 1}`.padStart(2)} ${phase.padEnd(7)}  ${title}`),
        "",
        ...describeHaltEstimate(findings, settings),
        ...describeDiskCapacityForImport(findings),
        "",
        ...(leftBehind ?? []).map(describeSkippedTimescaleObject),
        ...describeSettingsComparison(findings),
        problems.length === 0
          ? "No problems found. Nothing was changed."
          : createDataMoveRefusalError(problems).message,
      ].join("\n"),
  );
  return problems.length === 0 ? EXIT_CODE.ok : EXIT_CODE.failed;
}
