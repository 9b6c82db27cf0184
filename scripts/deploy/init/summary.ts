/** Formats the final output of `gvfx init`: the written file, the remaining tasks, and the next command. */
import { DEFAULT_ENVIRONMENT } from "../../../environments/output";
import { findOpenPlaintextRpcChoice, listUndecidedSafeguards } from "../../../environments/safeguards";
import type { Environment } from "../../../environments/schema";
import { GVFX_BASE_COMMAND } from "../../command/invocation";
import type { ProcessEnvVariables } from "../../command/io";
import { formatImageBuildCommands } from "../first-deploy/pin-images";
import type { PrerequisiteCheck } from "../preview/prerequisites";

export function formatNewEnvironmentSummary(
  path: string,
  project: readonly string[],
  env: Environment,
  notes: readonly string[],
  checks: readonly PrerequisiteCheck[],
  variables: ProcessEnvVariables,
): string {
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length > 0 ? ["", title, ...lines.map((line) => `  ${line}`)] : [];
  const rpc = findOpenPlaintextRpcChoice(env);
  const selected = (variables.GVFX_ENV || DEFAULT_ENVIRONMENT) === env.name;
  const gvfx = `${selected ? "" : `GVFX_ENV=${env.name} `}${GVFX_BASE_COMMAND}`;
  return [
    `Wrote ${path}. Review it, and commit it.`,
    ...project,
    ...section("Notes:", [...notes, ...oauthNote(env, variables)]),
    ...section("Your choice; the deploy refuses to start without it:", rpc ? [rpc.what, `  Fix: ${rpc.fix}`] : []),
    ...section(
      "Still open; the migration refuses to proceed until each is set or declined:",
      listUndecidedSafeguards(env).flatMap(({ what, fix }) => [what, `  Fix: ${fix}`]),
    ),
    ...section("Credentials and programs still needed:", [
      ...checks
        .filter(({ present, optional }) => !present && !optional)
        .map(({ name, detail }) => `${name}: ${detail}`),
      `The app's secrets${typeof env.alerts.destination === "string" ? "" : " and ALERT_URL, the webhook for alerts"}: deploy reads --dotenv, and prompts for required ones`,
      ...(env.dataPlane.backup.s3 ? ["BACKUP_S3_KEY_ID and BACKUP_S3_SECRET_KEY, the bucket's key: likewise"] : []),
      ...(env.alerts.deadManUrl ? ["DEAD_MAN_URL, the URL of the dead man's switch: likewise"] : []),
    ]),
    "",
    `Next: ${formatImageBuildCommands(gvfx)}`,
    `Then: ${gvfx} doctor`,
    "All steps: docs/migrate.md",
  ].join("\n");
}

function oauthNote({ tailnet }: Environment, variables: ProcessEnvVariables): string[] {
  return tailnet.enabled &&
    !tailnet.oauthClientTag &&
    variables.TAILSCALE_OAUTH_CLIENT_ID &&
    !variables.TAILSCALE_API_KEY
    ? ["Set tailnet.oauthClientTag to your OAuth client's tag, so that it may tag the nodes."]
    : [];
}
