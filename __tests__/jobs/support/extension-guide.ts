/** The code that the guide to extending the platform shows. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeBlocksIn, readSection } from "../../e2e/support/runbook-text";
import { environment } from "./example-environment";
import { evaluate } from "./guide-example";

export const EXTENSION_GUIDE = "docs/guides/extend.md";
const blockOf = (title: string, language = "ts") =>
  codeBlocksIn(readSection(environment, EXTENSION_GUIDE, title), language)[0];

/** Fields of the environment file. */
export const FIELDS = {
  service: blockOf("Add a service"),
  appImage: blockOf("Run a process from the app's image"),
  patch: blockOf("Patch a job"),
  waiver: blockOf("Waive a guardrail"),
};
/** Each is a whole main.ts. */
export const MAINS = {
  resource: blockOf("Add a resource"),
  stack: blockOf("Add a stack"),
  hcl: blockOf("Add a job in HCL"),
};
export const HCL_JOB = blockOf("Add a job in HCL", "hcl");

/** Returns the fields of all examples together. */
export function combineFields() {
  const [service, appImage, patch, waiver] = Object.values(FIELDS).map(evaluate);
  return {
    services: { ...service.services, ...appImage.services },
    patches: { ...patch.patches, ...waiver.patches },
    waivers: waiver.waivers,
  };
}

/** Writes a main.ts that has the additions of all examples, and the job file that it reads. */
export function writeCombinedMain(project: string, job: string): void {
  const additions = Object.values(MAINS).map(
    (main) => /declareStacks\(app, environment\);\n([^]*)\}\);/.exec(main)![1],
  );
  const frame = MAINS.stack.replace("runApp }", "HclJob, runApp }");
  writeFileSync(join(project, "main.ts"), frame.replace(additions[1], additions.join("")));
  mkdirSync(join(project, "jobs"), { recursive: true });
  writeFileSync(join(project, "jobs/whoami.nomad.hcl"), job);
}
