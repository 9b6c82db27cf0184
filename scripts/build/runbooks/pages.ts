/** Renders runbooks as the pages of docs/runbooks. */
import type { Environment } from "../../../environments/schema";
import { appNodesLost } from "./app-nodes-lost";
import { laptopLost } from "./laptop-lost";
import { nodeLoss } from "./node-loss";
import { quorumLoss } from "./quorum-loss";
import type { Runbook, RunbookStep } from "./runbook";
import { secretStoreLost } from "./secret-store-lost";
import { totalLoss } from "./total-loss";
import { upgrade } from "./upgrade";
import { vaultSealed } from "./vault-sealed";

export interface Page {
  readonly file: string;
  readonly text: string;
}

export const RUNBOOKS = "docs/runbooks";
export const FOOTER = ["", "This page is made by `npm run docs`.", ""];

export function renderIncidentRunbooks(env: Environment): Page[] {
  return [nodeLoss, quorumLoss, vaultSealed, upgrade, laptopLost, secretStoreLost, appNodesLost, totalLoss]
    .map((create) => create(env, "npm run gvfx --"))
    .map((runbook) => ({ file: `${RUNBOOKS}/${runbook.name}.md`, text: runbookPage(runbook) }));
}

function runbookPage({ title, intro, steps }: Runbook): string {
  return [
    `# ${title}`,
    ...intro.flatMap((paragraph) => ["", paragraph]),
    ...steps.flatMap((step, index) => renderStep("", step, index)),
    ...FOOTER,
  ].join("\n");
}

/** @param lead what is said first of it */
export function renderStep(
  lead: string,
  { title, actions, proves, normal, look, otherwise }: RunbookStep,
  index: number,
): string[] {
  return [
    "",
    `## ${index + 1}. ${title[0].toUpperCase()}${title.slice(1)}`,
    "",
    ...(actions ? [...actions.map((action, at) => `${at + 1}. ${action}`), ""] : []),
    `${lead}It proves that ${proves}.`,
    "",
    `Normal: ${normal}.`,
    "",
    "Look yourself:",
    "",
    "```sh",
    ...look,
    "```",
    "",
    "When it does not pass:",
    "",
    ...otherwise.map((what, at) => `${at + 1}. ${/^(npm|npx|GVFX_ENV)/.test(what) ? `\`${what}\`` : what}`),
  ];
}
