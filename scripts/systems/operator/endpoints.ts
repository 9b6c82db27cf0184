/** Formats the URLs of an environment's UIs and APIs for an operator. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { serviceName } from "../../../contracts/services";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { formatTable } from "../../command/format";
import { secretDisplayPath, secretStoreName } from "../secret-store";
import { terraformBinary } from "../terraform/binary";

export function formatOperatorEndpoints(env: Environment): string {
  const { nomad, consul, vault, ports, metrics } = env;
  const gateway = (service: "frontend" | "api", port: number): string =>
    [
      `http://${serviceName(service)}.service.${consul.domain}:${port}`,
      ...env.nodes.map((node) => `http://${node.tailnetAddress}:${port}`),
    ].join("  ");
  const reader = `${terraformBinary()} -chdir=${outputFolder(env.name)}/stacks/foundation output -raw reader-token`;
  return formatTable([
    ["frontend", gateway("frontend", ports.frontend)],
    [
      "API",
      `${gateway("api", ports.api)}  API_TOKEN: in ${secretStoreName(env)}, ${secretDisplayPath(env, "app/api-token")}`,
    ],
    ...(metrics
      ? [["metrics", `http://${serviceName("metrics")}.service.${consul.domain}:${metrics.port}/user/`]]
      : []),
    ["Nomad", `${nomad.address}/ui  token: ${reader}`],
    ["Consul", `${consul.address}/ui  token: your own`],
    ...(vault ? [["Vault", `${vault.operatorAddress ?? vault.address}/ui  token: your own`]] : []),
  ]).join("\n");
}

/**
 * Returns shell exports for the Nomad, Consul and Vault CLIs. Omits tokens, which would override the least privileged
 * token that each command selects.
 */
export function formatOperatorShellExports({ nomad, consul, vault }: Environment): string {
  return [
    ["NOMAD_ADDR", nomad.address],
    ["NOMAD_NAMESPACE", nomad.namespace],
    ...(existsSync(nomad.authorityFile) ? [["NOMAD_CACERT", resolve(nomad.authorityFile)]] : []),
    ["CONSUL_HTTP_ADDR", consul.address],
    ...(vault ? [["VAULT_ADDR", vault.operatorAddress ?? vault.address]] : []),
    ...(vault?.namespace ? [["VAULT_NAMESPACE", vault.namespace]] : []),
  ]
    .map(([name, value]) => `export ${name}='${value}'`)
    .join("\n");
}
