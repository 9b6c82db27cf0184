/**
 * Types of the incident runbooks. The cutover and data move runbooks are instead generated from their commands' steps.
 */
import type { StepRunbookText } from "../../../scripts/procedure/step";

export interface RunbookStep extends Omit<StepRunbookText, "proves"> {
  /** The condition that the runbook step verifies. Needed only if its title and expected result do not state it. */
  readonly proves?: string;
  /** Instructions to follow, in order, before the step's check. Markdown. @default none */
  readonly actions?: readonly string[];
}

/** A paragraph of Markdown, or a step. Steps are numbered across the sections. */
export type ParagraphOrStep = string | RunbookStep;

/** The paragraphs and steps of one runbook section; at least one. */
type Section = readonly [ParagraphOrStep, ...ParagraphOrStep[]];

export interface Runbook {
  /** The page's file name, without folder or extension. */
  readonly name: string;
  readonly title: string;
  /** The section that describes what the operator sees during the incident, and what keeps working. */
  readonly symptom: Section;
  /** The section that tells the operator how to confirm that this runbook applies. */
  readonly check: Section;
  readonly action: Section;
  readonly verification: Section;
}

export const RUNBOOK_SECTION_NAMES = ["symptom", "check", "action", "verification"] as const;

const listBlocks = (runbook: Runbook): ParagraphOrStep[] =>
  RUNBOOK_SECTION_NAMES.flatMap((section) => runbook[section]);

export const listSteps = (runbook: Runbook): RunbookStep[] =>
  listBlocks(runbook).filter((block) => typeof block !== "string");

export const listParagraphs = (runbook: Runbook): string[] =>
  listBlocks(runbook).filter((block) => typeof block === "string");
