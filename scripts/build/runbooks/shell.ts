/** Shell commands that the incident runbooks share. */
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";

/** Marks a command in a sentence. The end-to-end tests run what is marked so. */
export const code = (command: string): string => `\`${command}\``;

export const terraformIn = (env: Environment, stack: string): string =>
  `terraform -chdir=${outputFolder(env.name)}/stacks/${stack}`;

/** The paragraphs that set up the operator's shell. */
export function credentials(env: Environment, gvfx: string): [string, string] {
  return [
    "Set the addresses and tokens. `smoke`, `data` and `deploy foundation` " +
      "also need the credentials of a [first deploy](../../README.md#prerequisites); " +
      "`deploy foundation` needs that Consul token instead.",
    [
      "```sh",
      `eval "$(${gvfx.replace("npm run", "npm run --silent")} open --env)"`,
      `export NOMAD_TOKEN="$(${terraformIn(env, "foundation")} output -raw operator-token)"`,
      `export CONSUL_HTTP_TOKEN="$(${terraformIn(env, "cutover")} output -raw operator-consul-token)"`,
      "```",
    ].join("\n"),
  ];
}

/** The ssh command that logs in to a Nomad server. */
export function sshTo(env: Environment, name: string): string {
  const { ssh, tailnetAddress } = [...env.nodes, env.witness].find((server) => server.name === name)!;
  // A recreated witness has another address, and the same name in Consul.
  const host = ssh.host ?? tailnetAddress ?? `${name}.node.${env.consul.domain}`;
  return `ssh ${ssh.port === 22 ? "" : `-p ${ssh.port} `}${ssh.user}@${host}`;
}
