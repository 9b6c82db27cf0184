/** Formats the URLs of an environment's UIs and APIs for an operator. */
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
