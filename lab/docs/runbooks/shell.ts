/** Shell commands that the incident runbooks share. */
import { quoteIfNeeded } from "../../../contracts/shell";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";

/** Formats a command as inline code. The end-to-end tests run the commands that are formatted this way. */
export const inlineCode = (command: string): string => `\`${command}\``;

export const terraformCommandForStack = (env: Environment, stack: string): string =>
  `terraform -chdir=${outputFolder(env.name)}/stacks/${stack}`;

/** Returns the runbook paragraphs that tell the operator how to log in with Nomad's management token. */
export function managementLoginParagraphs(env: Environment, gvfx: string): [string, string] {
  return [
    "Use the credentials of a [first deploy](../guides/deploy.md#prerequisites), with Consul's management token, and:",
    [
      "```sh",
      `eval "$(${gvfx.replace("npm run", "npm run --silent")} open --env)"`,
      `export NOMAD_TOKEN="$(${terraformCommandForStack(env, "foundation")} output -raw management-token)"`,
      "```",
    ].join("\n"),
  ];
}

/**
 * Returns the runbook paragraphs that tell the operator how to export the cluster's addresses and tokens in a shell.
 */
export function credentialSetupParagraphs(env: Environment, gvfx: string): [string, string] {
  return [
    "Set the addresses and tokens. `smoke`, `data` and `deploy foundation` " +
      "also need the credentials of a [first deploy](../guides/deploy.md#prerequisites); " +
      "for `deploy foundation`, use Consul's management token.",
    [
      "```sh",
      `eval "$(${gvfx.replace("npm run", "npm run --silent")} open --env)"`,
      `export NOMAD_TOKEN="$(${terraformCommandForStack(env, "foundation")} output -raw operator-token)"`,
      `export CONSUL_HTTP_TOKEN="$(${terraformCommandForStack(env, "cutover")} output -raw operator-consul-token)"`,
      "```",
    ].join("\n"),
  ];
}

/** Returns the ssh command that logs in to a Nomad server. */
export function sshCommandForServer(env: Environment, name: string): string {
  const { ssh, tailnetAddress } = [...env.nodes, env.witness].find((server) => server.name === name)!;
  // Fall back to the Consul DNS name, which stays the same when the tie-breaker server (witness) is recreated with a
  // new address.
  const host = ssh.host ?? tailnetAddress ?? `${name}.node.${env.consul.domain}`;
  return `ssh ${ssh.port === 22 ? "" : `-p ${ssh.port} `}${quoteIfNeeded(`${ssh.user}@${host}`)}`;
}

/**
 * Returns the command that stops a job and waits until its tasks have exited. A job with a fixed port needs this before
 * it is purged and deployed again: Nomad forgets a purged job's allocations at once, while they still hold the port.
 */
export const stopAndWaitCommand = (job: string): string =>
  `nomad job stop -detach ${job} && while nomad job allocs ${job} | grep -Ew 'pending|running'; do sleep 2; done`;
