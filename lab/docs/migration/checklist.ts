/** Generates docs/migrate.md. */
import { GENERATED_PAGE_FOOTER, type GeneratedDocsPage } from "../page";
import { GVFX_BASE_COMMAND } from "../../../scripts/command/invocation";
import { CHECKLIST, MIGRATION_PHASE_TITLES, type ChecklistStep } from "../../../migration/checklist/steps";

const INTRODUCTION = `# Migrate

Follow these steps in order, in a clone of this repository after \`npm ci\`. *Legacy* is your current, hand-started app.
\`npm run gvfx -- status\` (\`gvfx status\` for short) names your next step. A failed command prints its fix.

You need:

- [three Linux machines](guides/deploy.md#prerequisites) on a tailnet, with Consul, and their key and legacy's in your SSH agent;
- Terraform, Docker, and \`docker login\` to a registry;
- Consul's management token in \`CONSUL_HTTP_TOKEN\`, and \`TAILSCALE_API_KEY\`;
- the app's checkout in \`../tv-goldviewfx\`;
- [an S3 bucket](guides/backup.md#protect-the-off-site-backup) and its key;
- if your BingX key has an IP allowlist, [the nodes' addresses](guides/network.md#egress-to-the-exchange) on it;
- [a webhook for alerts](guides/alerts.md#set-up), and a dead man's switch such as Healthchecks.

Before you trade live, read [what keeps the agent from trading](reference/app-faults.md), and try an order on BingX's demo account.`;

export function renderChecklistPage(): GeneratedDocsPage {
  const phases = MIGRATION_PHASE_TITLES.flatMap((name, phase) => [
    `## Phase ${phase}: ${name}`,
    ...CHECKLIST.filter((step) => step.phase === phase).map(renderStep),
  ]);
  return {
    file: "docs/migrate.md",
    text: [[INTRODUCTION, ...phases].join("\n\n"), ...GENERATED_PAGE_FOOTER].join("\n"),
  };
}

function renderStep(step: ChecklistStep): string {
  const { title, instructions, commands, expected, downtime = "continues", undo = "not needed" } = step;
  return [
    `### ${CHECKLIST.indexOf(step) + 1}. ${title}`,
    ...(instructions ? [instructions] : []),
    ["```sh", ...commands.map(({ line }) => `${GVFX_BASE_COMMAND} ${line}`), "```"].join("\n"),
    `**Expected:** ${expected}. **Trading** ${downtime}. **Undo:** ${undo}.`,
  ].join("\n\n");
}
