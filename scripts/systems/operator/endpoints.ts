/** Where an operator finds an environment's pages and APIs. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { serviceName } from "../../../contracts/services";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { formatTable } from "../../command/format";

export function formatOperatorEndpoints(env: Environment): string {
  const { nomad, consul, vault, ports, metrics } = env;
  const gateway = (service: "frontend" | "api", port: number): string =>
    [
      `http://${serviceName(service)}.service.${consul.domain}:${port}`,
      ...env.nodes.map((node) => `http://${node.tailnetAddress}:${port}`),
    ].join("  ");
  const reader = `terraform -chdir=${outputFolder(env.name)}/stacks/foundation output -raw reader-token`;
  return formatTable([
    ["frontend", gateway("frontend", ports.frontend)],
    ["API", `${gateway("api", ports.api)}  API_TOKEN: in Vault, ${vault.kvMount}/app/api-token`],
    ...(metrics
      ? [["metrics", `http://${serviceName("metrics")}.service.${consul.domain}:${metrics.port}/user/`]]
      : []),
    ["Nomad", `${nomad.address}/ui  token: ${reader}`],
    ["Consul", `${consul.address}/ui  token: your own`],
    ["Vault", `${vault.operatorAddress ?? vault.address}/ui  token: your own`],
  ]).join("\n");
}

/** Addresses alone: an operator's tokens are in no file that this could read. */
export function operatorExports({ nomad, consul, vault }: Environment): string {
  return [
    ["NOMAD_ADDR", nomad.address],
    ["NOMAD_NAMESPACE", nomad.namespace],
    ...(existsSync(nomad.authorityFile) ? [["NOMAD_CACERT", resolve(nomad.authorityFile)]] : []),
    ["CONSUL_HTTP_ADDR", consul.address],
    ["VAULT_ADDR", vault.operatorAddress ?? vault.address],
  ]
    .map(([name, value]) => `export ${name}='${value}'`)
    .join("\n");
}
