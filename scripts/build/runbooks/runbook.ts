/** The type of an incident runbook. The cutover's and the data move's come from the steps that their commands run. */
import type { StepText } from "../../procedure/step";

export interface RunbookStep extends StepText {
  /** What to do before the check, in order. Markdown. @default nothing */
  readonly actions?: readonly string[];
}

/** A paragraph of Markdown, or a step. Steps are numbered across the sections. */
export type Block = string | RunbookStep;

/** Never empty. */
type Section = readonly [Block, ...Block[]];

export interface Runbook {
  /** Name of the page, without folder and ending. */
  readonly name: string;
  readonly title: string;
  /** What the operator sees, and what keeps working. */
  readonly symptom: Section;
  /** How to confirm that this page applies. */
  readonly check: Section;
  readonly action: Section;
  readonly verification: Section;
}

export const SECTIONS = ["symptom", "check", "action", "verification"] as const;

const listBlocks = (runbook: Runbook): Block[] => SECTIONS.flatMap((section) => runbook[section]);

export const listSteps = (runbook: Runbook): RunbookStep[] =>
  listBlocks(runbook).filter((block) => typeof block !== "string");

export const listParagraphs = (runbook: Runbook): string[] =>
  listBlocks(runbook).filter((block) => typeof block === "string");
