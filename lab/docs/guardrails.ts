/** Generates docs/reference/guardrails.md from the guardrail definitions. */
import { RESOURCE_RULES } from "../../constructs/guardrails/guardrails";
import { JOB_RULES } from "../../constructs/guardrails/rules";
import { GENERATED_PAGE_FOOTER } from "./page";

/** Wording for readers new to the platform, which replaces a rule's own summary on this page. */
const EXPLANATIONS: Readonly<Partial<Record<string, string>>> = {
  "leased-worker":
    "The worker runs under the unmodified [lease program](../design/worker.md), which starts directly under an init " +
    "process and stops on SIGTERM. The lease uses the Consul keys of the job's namespace, the task's Consul " +
    "identity, and timings that satisfy runtime/worker-lease/README.md",
  "worker-only-env":
    "Only the worker may set the variables that start background work: `BINGX_WS_ENABLED`, scheduler intervals, and " +
    "Binance's ingestion switches. The Binance jobs may also set those switches. Templates and command lines count too",
  "provided-volumes":
    "A job mounts only the platform's and your services' host volumes. Waiving this rule lets the deployer token " +
    "mount any host volume",
  "secrets-from-vault":
    "A job contains no secret values. Its templates read them by `with secret` (Vault) or " +
    '`with nomadVar "secrets/…"`. Tokens could read secrets too, so only the task that snapshots Vault may see its ' +
    "Vault token. A job with secrets may not see its Nomad token, except the guardian and the backup jobs. " +
    "`NEXT_PUBLIC_API_TOKEN` is forbidden, because browsers would receive it",
  "pinned-images": "Images are pinned by digest",
  "checked-services":
    "Every job has a restart policy, and explains its timeouts in `Meta.rationale`. A long-running job also has a " +
    "health check, reschedule and update policies, and no hard CPU limit",
  "one-catalog":
    "No trading pair appears twice in `markets.gold` and `markets.crypto`. `BINGX_MARKET_DATA_PAIRS` derives from " +
    "those lists, in order, unless `markets.bingxOverride` is set",
  "own-secrets":
    "A job's Nomad policy can read only that job's secrets, each by its exact path. The reader token can read none",
};

function formatRule({ id, rule, waivable }: (typeof RESOURCE_RULES)[number]): string {
  const waiver = id === "protected" ? " (waivable for a job other than the worker)" : " (waivable)";
  return `- \`${id}\`${waivable ? waiver : ""}: ${EXPLANATIONS[id] ?? rule}.`;
}

export function renderGuardrailsPage(): string {
  return `# Guardrails

Guardrails check every resource of every stack in its final form, including your own. On a violation, \`cdktf synth\` fails with the rule's id, the consequence and the fix.

Your environment file can [waive](../guides/extend.md#waive-a-guardrail) a rule that is marked waivable, for one job. Every plan, review and preview then shows your reason.

## Jobs

These rules apply to every Nomad job (constructs/guardrails/rules.ts).

${JOB_RULES.map(formatRule).join("\n")}

## Resources and stacks

These rules apply to a stack's Terraform resources (constructs/guardrails/guardrails.ts).

${RESOURCE_RULES.map(formatRule).join("\n")}

## Other checks

Synth also validates the environment file, and checks each job's variables against [the app's contract](../reference/contracts.md#the-apps-environment). An image without a digest appears in a preview or diff, but a Terraform precondition refuses to deploy it (\`__tests__/systems/terraform/stacks.programs.test.ts\`).
${GENERATED_PAGE_FOOTER.join("\n")}`;
}
