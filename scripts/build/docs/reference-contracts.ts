/**
 * Generates docs/reference/contracts.md from contracts/: the names, ports, keys, secrets and variables that services
 * share.
 */
import { appEnvironment } from "../../../constructs/jobs/app-environment";
import { ENV_CONTRACT } from "../../../contracts/env";
import { LONG_ROUTES, WRITES } from "../../../contracts/http";
import { servicesOf, vaultRole } from "../../../contracts/identity";
import { kvPaths } from "../../../contracts/kv";
import { SECRETS, secretVariable } from "../../../contracts/secrets";
import {
  APP_SERVICES,
  CLUSTER_PORTS,
  GATEWAY_SERVICES,
  JOBS,
  SECTION_STATES,
  serviceName,
  TRAFFIC_TARGETS,
  WORKER_OWNERS,
} from "../../../contracts/services";
import {
  CUTOVER_VARIABLES,
  MARKET_READERS,
  MARKET_VARIABLE,
  TUNED_SERVICES,
  tuningVariable,
} from "../../../contracts/variables";
import { hostVolume, VOLUME_JOBS } from "../../../contracts/volumes";
import type { Environment } from "../../../environments/schema";
import { groupBy } from "../../command/collections";

export const CONTRACTS_PAGE_PATH = "docs/reference/contracts.md";

/** @param env the environment whose names and values the page shows, normally the production example */
export function renderContractsPage(env: Environment): string {
  const { namespace } = env.nomad;
  const kv = kvPaths(namespace);
  const specs = new Map(APP_SERVICES.map((service) => [service, appEnvironment(env, service)]));
  const publicPort = { frontend: env.ports.frontend, api: env.ports.api, "rl-service": env.ports.rlService };
  return [
    "# Reference: contracts",
    "",
    "Names, ports, keys, secrets and variables that jobs share. Values are from the production example.",
    "",
    "## Jobs",
    "",
    "| job | Consul services | Vault role | host volume |",
    "|---|---|---|---|",
    ...Object.values(JOBS).map(
      (job) =>
        `| \`${job}\` | ${formatCodeList(servicesOf(job))} | ` +
        `${SECRETS.some(({ readers }) => readers.includes(job)) ? `\`${vaultRole(namespace, job)}\`` : ""} | ` +
        `${VOLUME_JOBS.includes(job) ? `\`${hostVolume(job)}\`` : ""} |`,
    ),
    "",
    "## Endpoints",
    "",
    "| name | port | served by |",
    "|---|---|---|",
    ...GATEWAY_SERVICES.map(
      (service) =>
        `| \`${serviceName(service)}.service.${env.consul.domain}\` | ${publicPort[service]} | the gateway on each app node, in front of \`${serviceName(service)}-alloc\` |`,
    ),
    `| \`${serviceName("convex")}.service.${env.consul.domain}\` | ${env.ports.convex} | Convex, and its HTTP actions on ${env.ports.convexSite} |`,
    `| \`${serviceName("postgres")}.service.${env.consul.domain}\` | ${env.ports.postgres} | Postgres |`,
    `| \`${serviceName("objectstore")}.service.${env.consul.domain}\` | ${env.ports.objectstore} | MinIO |`,
    "",
    `Cluster ports: ${Object.entries(CLUSTER_PORTS)
      .map(([name, port]) => `${name} ${port}`)
      .join(", ")}.`,
    "",
    "### Write requests",
    "",
    `The gateway never retries a write request (${GATEWAY_SERVICES.filter((service) => WRITES[service].length > 0)
      .map((service) => `${WRITES[service].length} routes of ${serviceName(service)}`)
      .join(", ")}). These routes time out after ${LONG_ROUTES[0].timeout.toString()}:`,
    "",
    ...[...groupBy(LONG_ROUTES, ({ service, method, why }) => `${method} to ${service}, waiting for ${why}`)].map(
      ([label, routes]) => `- ${label}:\n${routes.map(({ path }) => `  \`${path}\``).join(",\n")}`,
    ),
    "",
    "## Consul keys",
    "",
    "| key | values | meaning |",
    "|---|---|---|",
    `| \`${kv.workerOwner}\` | ${formatCodeList(WORKER_OWNERS)} | who may run the worker |`,
    `| \`${kv.workerLease}\` | a session lock | who holds the lease |`,
    `| \`${kv.traffic}\` | ${formatCodeList(TRAFFIC_TARGETS)} | where the gateway routes requests |`,
    `| \`${kv.sections}\` | ${formatCodeList(SECTION_STATES)} | whether the section routes are open |`,
    `| \`${kv.tradingHalt}\` | JSON with \`state\`, \`since\` and \`reason\` | the last [trading halt](../guides/trading-halt.md). Any value but a resumed record halts |`,
    `| \`${kv.releases}\` | JSON | the app's [release history](../guides/release.md#what-is-stored) |`,
    `| \`${kv.evidence}/…\` | a verdict | evidence for a cutover gate |`,
    "",
    "## Nomad variables",
    "",
    "| path | read by |",
    "|---|---|",
    `| \`${MARKET_VARIABLE}\` | ${MARKET_READERS.join(", ")} |`,
    ...TUNED_SERVICES.map((service) => `| \`${tuningVariable(service)}\` | ${service} |`),
    `| \`${CUTOVER_VARIABLES}/…\` | the cutover's ledger |`,
    `| \`${secretVariable("…")}\` | without Vault, the readers of each [secret](#secrets) |`,
    "",
    "## Secrets",
    "",
    `Each path is the Nomad variable \`${secretVariable("<path>")}\`, or with Vault an entry below \`vault.kvMount\`. To set and rotate them: [secrets](../guides/secrets.md).`,
    ...[
      ...groupBy(SECRETS, ({ path, readers }) => `\`${path}\`, read by ${readers.join(", ") || "an operator"}:`),
    ].flatMap(([label, secrets]) => [
      `\n${label}\n`,
      ...secrets.map(
        ({ field, origin, required, purpose }) =>
          `- \`${field}\` (${origin}${required ? "" : ", optional"})${purpose.endsWith(field) ? "" : `: ${purpose}`}`,
      ),
    ]),
    "",
    "## The app's environment",
    "",
    "The app's variables, grouped by the services that read them. Each has its type, the app's default if any, and the value that the platform sets, if any.",
    ...[...groupBy(ENV_CONTRACT, ({ services }) => [...services].sort().join(", "))].flatMap(([readers, entries]) => [
      `\n### Read by ${readers}\n`,
      ...entries.map(({ key, kind, required, secret, services, default: fallback }) => {
        const traits = [kind, required && "required", secret && "secret", fallback && `default \`${fallback}\``];
        const sources = [...groupBy(services, (service) => formatValueSource(specs.get(service)![key]))].map(
          ([source, users]) =>
            source && `; ${source}${users.length < services.length ? ` for ${users.join(", ")}` : ""}`,
        );
        return `- \`${key}\`: ${traits.filter(Boolean).join(", ")}${sources.join("")}`;
      }),
    ]),
    "",
    "Generated from `contracts/` by `npm run docs`.",
    "",
  ].join("\n");
}

function formatValueSource(source: ReturnType<typeof appEnvironment>[string] | undefined): string {
  if (!source || source.from === "secret") return "";
  return source.from === "variable" ? "from a Nomad variable" : `set to \`${source.value}\``;
}

function formatCodeList(values: readonly string[]): string {
  return values.map((value) => `\`${value}\``).join(", ");
}
