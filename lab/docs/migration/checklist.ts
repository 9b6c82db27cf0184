/** Generates docs/migrate.md. */
import { GENERATED_PAGE_FOOTER, type GeneratedDocsPage } from "../page";
import { GVFX_BASE_COMMAND } from "../../../scripts/command/invocation";
import { CHECKLIST, MIGRATION_PHASE_TITLES, type ChecklistStep } from "../../../migration/checklist/steps";

const INTRODUCTION = `# Migrate

This checklist moves your current, hand-started app, which the manual calls *legacy*, onto the platform.
Follow it in order, in a clone of this repository after \`npm ci\`. \`npm run gvfx -- status\` names your next step, and a failed command prints its fix.

You need:

- three Linux machines on a tailnet, with Consul, and with [enough memory and disk space](guides/deploy.md#prerequisites);
- the keys of those machines and of the legacy host in your SSH agent;
- Terraform, Docker, and \`docker login\` to a registry;
- Consul's management token in \`CONSUL_HTTP_TOKEN\`, and a Tailscale key in \`TAILSCALE_API_KEY\`;
- the app's checkout in \`../tv-goldviewfx\`;
- [an S3 bucket](guides/backup.md#protect-the-off-site-backup) and its key;
- [the nodes' addresses](guides/network.md#egress-to-the-exchange) on your BingX key's IP allowlist, if it has one;
- [a webhook for alerts](guides/alerts.md#set-up), and a dead man's switch such as Healthchecks.

Before you trade live, read [the app's known faults](reference/app-faults.md), and try an order on BingX's demo account.`;

const ENDING = `## Shut down legacy's databases

No command stops legacy's own Convex and Postgres. Once legacy is retired, stop both by hand, and disable whatever starts them at boot.

The app has not used those databases since the data move, and only an undo of the move needs them. Keep a copy of their files: [archived tables](guides/data-move.md#archive-the-market-tables) are in none of the platform's backups.`;

export function renderChecklistPage(): GeneratedDocsPage {
  const phases = MIGRATION_PHASE_TITLES.flatMap((name, phase) => [
    `## Phase ${phase}: ${name}`,
    ...CHECKLIST.filter((step) => step.phase === phase).map(renderStep),
  ]);
  return {
    file: "docs/migrate.md",
    text: [[INTRODUCTION, ...phases, ENDING].join("\n\n"), ...GENERATED_PAGE_FOOTER].join("\n"),
  };
}

function renderStep(step: ChecklistStep): string {
  const { title, instructions, commands, expected, downtime = "continues", undo = "not needed" } = step;
  return [
    `### ${CHECKLIST.indexOf(step) + 1}. ${title}`,
    ...(instructions?.split("\n") ?? []),
    ["```sh", ...commands.map(({ line }) => `${GVFX_BASE_COMMAND} ${line}`), "```"].join("\n"),
    `**Expected:** ${expected}. **Trading** ${downtime}. **Undo:** ${undo}.`,
  ].join("\n\n");
}
