/** Generates docs/reference/guardrails.md from the guardrail definitions. */
import { RESOURCE_RULES } from "../../constructs/guardrails/guardrails";
import { JOB_RULES } from "../../constructs/guardrails/rules";
import { GENERATED_PAGE_FOOTER } from "./page";

function formatRule({ id, rule, waivable }: (typeof RESOURCE_RULES)[number]): string {
  const waiver = id === "protected" ? " (waivable for a job other than the worker)" : " (waivable)";
  return `- \`${id}\`${waivable ? waiver : ""}: ${rule}.`;
}

export function renderGuardrailsPage(): string {
  return `# Guardrails

Guardrails check every resource of every stack in its final form, including your own. On a violation, \`cdktf synth\` fails with the rule's id, the consequence and the fix.

Your environment file can [waive](../guides/extend.md) a rule that is marked waivable, for one job. Every plan, review and preview then shows the reason.

\`\`\`ts
waivers: [{ rule: "known-fields", job: "gvfx-rl-service", reason: "trains on the GPU" }],
\`\`\`

## Jobs

These rules apply to every Nomad job (constructs/guardrails/rules.ts). Each must catch the defects planted in \`__tests__/guardrails/support/defects.ts\`.

${JOB_RULES.map(formatRule).join("\n")}

## Resources and stacks

These rules apply to a stack's Terraform resources (constructs/guardrails/guardrails.ts).

${RESOURCE_RULES.map(formatRule).join("\n")}

## Other checks

Synth also validates the environment file, and checks each job's variables against [the app's contract](../reference/contracts.md#the-apps-environment). An image without a digest appears in a preview or diff, but a Terraform precondition refuses to deploy it (\`__tests__/systems/terraform/stacks.programs.test.ts\`).
${GENERATED_PAGE_FOOTER.join("\n")}`;
}
