/** Reads the steps of docs/migrate.md from its text, for the tests that check and run them. */
import { readFileSync } from "node:fs";

export const CHECKLIST_PAGE = "docs/migrate.md";
/** The files that the first deploy leaves to commit. */
export const FIRST_DEPLOY_FILES = [
  "__tests__/gvfx.production.test.ts",
  "environments/production.ca.pem",
  "gvfx.production.ts",
  "images.lock.json",
];

export interface PageStep {
  readonly number: number;
  readonly title: string;
  readonly text: string;
  readonly commands: readonly string[];
  /** The command after "Undo", without its `gvfx`. */
  readonly undo?: string;
}

export function readChecklist(): PageStep[] {
  const steps = readFileSync(CHECKLIST_PAGE, "utf8").matchAll(/^### (\d+)\. (.+)\r?\n([^]*?\*\*Undo:\*\* .*)/gm);
  return [...steps].map(([, number, title, text]) => ({
    number: Number(number),
    title,
    text,
    commands: /```sh\r?\n([^]*?)```/.exec(text)![1].trim().split(/\r?\n/),
    undo: /Undo:\*\* `gvfx (.+?)`/.exec(text)?.[1],
  }));
}

/** Returns the step that first runs a command, such as "data move". */
export function findStep(command: string): PageStep {
  const step = readChecklist().find(({ commands }) => commands.some((line) => `${line} `.includes(` -- ${command} `)));
  if (!step) throw new Error(`${CHECKLIST_PAGE} has no step that runs ${command}`);
  return step;
}

/** Answers init's questions about the off-site bucket and the dead man's switch. */
export const fillInBucket = (command: string, url: string): string =>
  `${command} --set dataPlane.backup.s3.repository=s3:${url} --set dataPlane.backup.s3.region=us-east-1 --set alerts.deadManUrl.secret=DEAD_MAN_URL`;
