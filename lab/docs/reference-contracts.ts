/**
 * Generates docs/reference/contracts.md from contracts/: the names, ports, keys, secrets and variables that services
 * share.
 */
import { appEnvironment } from "../../constructs/jobs/app-environment";
import { ENV_CONTRACT } from "../../contracts/env";
import { LONG_ROUTES, WRITE_ROUTES_BY_SERVICE } from "../../contracts/http";
import { listJobConsulServices } from "../../contracts/services";
import { vaultRole } from "../../contracts/identity";
import { kvPaths } from "../../contracts/kv";
import { SECRETS, getSecretVariablePath } from "../../contracts/secrets";
import {
  APP_SERVICES,
  CLUSTER_PORTS,
  GATEWAY_SERVICES,
  JOBS,
  APP_SECTION_ACCESS_STATES,
  serviceName,
  TRAFFIC_TARGETS,
  WORKER_OWNER_VALUES,
} from "../../contracts/services";
import {
  CUTOVER_LEDGER_PATH_PREFIX,
  SERVICES_READING_MARKET_CATALOG,
  MARKET_CATALOG_VARIABLE_PATH,
  TUNABLE_SERVICES,
  getTuningVariablePath,
} from "../../contracts/variables";
import { hostVolume, VOLUME_JOBS } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import { groupBy } from "../../scripts/command/collections";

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
        `| \`${job}\` | ${formatCodeList(listJobConsulServices(job))} | ` +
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
        `| \`${serviceName(service)}.service.${env.consul.domain}\` | ${publicPort[service]} | each gateway, for \`${serviceName(service)}-alloc\` |`,
    ),
    `| \`${serviceName("convex")}.service.${env.consul.domain}\` | ${env.ports.convex} | Convex, and its HTTP actions on ${env.ports.convexSite} |`,
    `| \`${serviceName("postgres")}.service.${env.consul.domain}\` | ${env.ports.postgres} | Postgres |`,
    `| \`${serviceName("objectstore")}.service.${env.consul.domain}\` | ${env.ports.objectstore} | the object store |`,
    "",
    `Cluster ports: ${Object.entries(CLUSTER_PORTS)
      .map(([name, port]) => `${name} ${port}`)
      .join(", ")}.`,
    "",
    "### Write requests",
    "",
    `The gateway never retries a write request (${GATEWAY_SERVICES.filter(
      (service) => WRITE_ROUTES_BY_SERVICE[service].length > 0,
    )
      .map((service) => `${WRITE_ROUTES_BY_SERVICE[service].length} routes of ${serviceName(service)}`)
      .join(", ")}). These routes time out after ${LONG_ROUTES[0].timeout.toString()}:`,
    "",
    "| request | waits for | routes |",
    "|---|---|---|",
    ...[...groupBy(LONG_ROUTES, ({ service, method, why }) => `${method} ${service} | ${why}`)].map(
      ([cells, routes]) => `| ${cells} | ${formatCodeList(routes.map(({ path }) => path))} |`,
    ),
    "",
    "## Consul keys",
    "",
    "| key | values | meaning |",
    "|---|---|---|",
    `| \`${kv.workerOwner}\` | ${formatCodeList(WORKER_OWNER_VALUES)} | who may run the worker |`,
    `| \`${kv.workerLease}\` | a session lock | who holds the lease |`,
    `| \`${kv.traffic}\` | ${formatCodeList(TRAFFIC_TARGETS)} | where the gateway routes requests |`,
    `| \`${kv.sections}\` | ${formatCodeList(APP_SECTION_ACCESS_STATES)} | whether the section routes are open |`,
    `| \`${kv.tradingHalt}\` | JSON with \`state\`, \`since\` and \`reason\` | the last [trading halt](../guides/trading.md#halt-and-resume-trading). Any value but a resumed record halts |`,
    `| \`${kv.releases}\` | JSON | the app's [release history](../guides/release.md#what-is-stored) |`,
    `| \`${kv.evidence}/…\` | a verdict | evidence for a cutover gate |`,
    "",
    "## Nomad variables",
    "",
    "| path | read by |",
    "|---|---|",
    `| \`${MARKET_CATALOG_VARIABLE_PATH}\` | ${SERVICES_READING_MARKET_CATALOG.join(", ")} |`,
    ...TUNABLE_SERVICES.map((service) => `| \`${getTuningVariablePath(service)}\` | ${service} |`),
    `| \`${CUTOVER_LEDGER_PATH_PREFIX}/…\` | the cutover's ledger |`,
    `| \`${getSecretVariablePath("…")}\` | without Vault, the readers of each [secret](#secrets) |`,
    "",
    "## Secrets",
    "",
    "Paths are relative to the [secret store](../guides/secrets.md).",
    "",
    "| path | read by | field | origin | purpose |",
    "|---|---|---|---|---|",
    ...[...groupBy(SECRETS, ({ path, readers }) => `\`${path}\` | ${readers.join(", ") || "an operator"}`)].flatMap(
      ([cells, secrets]) =>
        secrets.map(
          ({ field, origin, required, purpose }, index) =>
            `| ${index === 0 ? cells : "|"} | \`${field}\` | ${origin}${required ? "" : ", optional"} | ` +
            `${purpose.endsWith(field) ? "" : purpose} |`,
        ),
    ),
    "",
    "## The app's environment",
    ...[...groupBy(ENV_CONTRACT, ({ services }) => [...services].sort().join(", "))].flatMap(([readers, entries]) => [
      `\n### Read by ${readers}\n`,
      "| variable | type | app's default | platform's value |",
      "|---|---|---|---|",
      ...entries.map(({ key, kind, required, secret, services, default: fallback }) => {
        const type = [kind, required && "required", secret && "secret"].filter(Boolean).join(", ");
        const sources = [...groupBy(services, (service) => formatValueSource(specs.get(service)![key]))]
          .filter(([source]) => source !== "")
          .map(([source, users]) => `${source}${users.length < services.length ? ` for ${users.join(", ")}` : ""}`);
        return `| \`${key}\` | ${type} | ${fallback ? `\`${fallback}\`` : ""} | ${sources.join("; ")} |`;
      }),
    ]),
    "",
    "Generated from `contracts/` by `npm run docs`.",
    "",
  ].join("\n");
}

function formatValueSource(source: ReturnType<typeof appEnvironment>[string] | undefined): string {
  if (!source || source.from === "secret") return "";
  return source.from === "variable" ? "Nomad variable" : `\`${source.value}\``;
}

function formatCodeList(values: readonly string[]): string {
  return values.map((value) => `\`${value}\``).join(", ");
}
