/** What `gvfx init` ends with: the file, what is left to do, and the next command. */
import { DEFAULT_ENVIRONMENT } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { GVFX } from "../../command/invocation";
import type { Variables } from "../../command/io";

export function formatSummary(path: string, env: Environment, notes: readonly string[], variables: Variables): string {
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length > 0 ? ["", title, ...lines.map((line) => `  ${line}`)] : [];
  const selected = (variables.GVFX_ENV || DEFAULT_ENVIRONMENT) === env.name;
  return [
    `Wrote ${path}. Review it, and commit it.`,
    ...section("Notes:", [...notes, ...oauthNote(env, variables)]),
    ...section("Credentials still needed:", missingCredentials(env, variables)),
    "",
    `Next: ${selected ? "" : `GVFX_ENV=${env.name} `}${GVFX} doctor`,
  ].join("\n");
}

function oauthNote({ tailnet }: Environment, variables: Variables): string[] {
  return tailnet.enabled &&
    !tailnet.oauthClientTag &&
    variables.TAILSCALE_OAUTH_CLIENT_ID &&
    !variables.TAILSCALE_API_KEY
    ? ["Set tailnet.oauthClientTag to your OAuth client's tag, so that it may tag the nodes."]
    : [];
}

function missingCredentials(env: Environment, variables: Variables): string[] {
  const has = (...names: readonly string[]): boolean => names.every((name) => variables[name]?.trim());
  const hasTailscale = has("TAILSCALE_API_KEY") || has("TAILSCALE_OAUTH_CLIENT_ID", "TAILSCALE_OAUTH_CLIENT_SECRET");
  const needs: readonly (readonly [missing: boolean, text: string])[] = [
    [
      env.tailnet.enabled && !hasTailscale,
      "TAILSCALE_API_KEY, or TAILSCALE_OAUTH_CLIENT_ID and _SECRET: for the tailnet policy and tags",
    ],
    [!has("CONSUL_HTTP_TOKEN"), "CONSUL_HTTP_TOKEN: a management token, for Consul's policies and roles"],
    [env.vault !== undefined && !has("VAULT_TOKEN"), "VAULT_TOKEN: for Vault's auth method, roles and policies"],
    [env.vultr.enabled && !has("VULTR_API_KEY"), "VULTR_API_KEY: to create the witness"],
    [true, "The app's secrets, such as the exchange's keys: deploy prompts for them"],
    [typeof env.alerts.destination !== "string", "ALERT_URL, the webhook that receives alerts: deploy prompts for it"],
  ];
  return needs.filter(([missing]) => missing).map(([, text]) => text);
}
