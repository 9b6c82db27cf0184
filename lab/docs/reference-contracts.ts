/**
 * Generates docs/reference/contracts.md from contracts/: the names, ports, keys and secrets that the jobs
 * share.
 */
import { LONG_ROUTES } from "../../contracts/http";
import { listJobConsulServices } from "../../contracts/services";
import { vaultRole } from "../../contracts/identity";
import { kvPaths } from "../../contracts/kv";
import { SECRETS, getSecretVariablePath, type Secret } from "../../contracts/secrets";
import {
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
  const formatEndpoint = (service: Parameters<typeof serviceName>[0], port: number): string =>
    `\`${serviceName(service)}.service.${env.consul.domain}:${port}\``;
  const publicPort = { frontend: env.ports.frontend, api: env.ports.api, "rl-service": env.ports.rlService };
  return [
    "# Contracts",
    "",
    "These are the names, ports, keys and secrets that the jobs share, with the values of the example environment.",
    "",
    "## Jobs",
    "",
    `The jobs are ${formatCodeList(Object.values(JOBS))}.`,
    "",
    `The host volumes are named after their jobs: ${formatCodeList(VOLUME_JOBS.map(hostVolume))}. ` +
      `With Vault, a job that reads secrets logs in with a Vault role such as \`${vaultRole(namespace, JOBS.api)}\`.`,
    "",
    "A long-running job that serves requests registers in Consul under its own name, except for these:",
    "",
    ...Object.values(JOBS).flatMap((job) => {
      const services = listJobConsulServices(job);
      return services.some((service) => service !== job) ? `- \`${job}\`: ${formatCodeList(services)}` : [];
    }),
    "",
    "## Endpoints",
    "",
    ...GATEWAY_SERVICES.map(
      (service) =>
        `- ${formatEndpoint(service, publicPort[service])}: the gateways, for \`${serviceName(service)}-alloc\``,
    ),
    `- ${formatEndpoint("convex", env.ports.convex)}: Convex, with its HTTP actions on ${env.ports.convexSite}`,
    `- ${formatEndpoint("postgres", env.ports.postgres)}: Postgres`,
    `- ${formatEndpoint("objectstore", env.ports.objectstore)}: the object store`,
    "",
    "Nomad, Consul, Vault, DNS and SSH use their [standard ports](../../contracts/services.ts).",
    "",
    "### Write requests",
    "",
    `The gateway never repeats a write that reached a replica. These write routes may take up to ${LONG_ROUTES[0].timeout.toString()}:`,
    "",
    ...[...groupBy(LONG_ROUTES, ({ service }) => service)].map(
      ([service, routes]) => `- ${service}: ${formatCodeList(routes.map(({ path }) => formatRoute(path)))}`,
    ),
    "",
    "## Consul keys",
    "",
    `- \`${kv.workerOwner}\` (${formatCodeList(WORKER_OWNER_VALUES)}): the side that may run the worker.`,
    `- \`${kv.workerLease}\`: the lock that the running worker holds.`,
    `- \`${kv.traffic}\` (${formatCodeList(TRAFFIC_TARGETS)}): where the gateways route requests.`,
    `- \`${kv.sections}\` (${formatCodeList(APP_SECTION_ACCESS_STATES)}): whether the app's Gold and Crypto sections are served.`,
    `- \`${kv.tradingHalt}\`: the last [trading halt](../guides/trading.md#halt-and-resume-trading), as JSON with \`state\`, \`since\` and \`reason\`. Trading is halted unless the key is absent or records a resume.`,
    `- \`${kv.releases}\`: the app's release history, as JSON.`,
    `- \`${kv.evidence}/…\`: the verdicts that the cutover's gates read.`,
    "",
    "## Nomad variables",
    "",
    `- \`${MARKET_CATALOG_VARIABLE_PATH}\`: the trading pairs, for ${SERVICES_READING_MARKET_CATALOG.join(", ")}.`,
    `- ${formatCodeList(TUNABLE_SERVICES.map((service) => getTuningVariablePath(service)))}: each service's \`tuning\`.`,
    `- \`${CUTOVER_LEDGER_PATH_PREFIX}/…\`: the cutover's ledger.`,
    `- \`${getSecretVariablePath("…")}\`: the secrets, unless you use Vault.`,
    "",
    "## Secrets",
    "",
    "Each entry gives a path in the [secret store](../guides/secrets.md), the jobs that read it, and its fields. " +
      "The platform creates the [fields](../../contracts/secrets.ts) marked generated or derived. " +
      "You supply the others, which are optional unless marked required. " +
      "Changing `INSTANCE_SECRET` invalidates Convex's admin keys.",
    "",
    ...[...groupBy(SECRETS, ({ path, readers }) => `\`${path}\` (${readers.join(", ") || "no job"})`)].map(
      ([heading, secrets]) => `- ${heading}: ${secrets.map(formatSecret).join(", ")}`,
    ),
    "",
    "## The app's environment",
    "",
    "[contracts/env-catalog.ts](../../contracts/env-catalog.ts) lists each of the app's variables with its type, its default " +
      "and the services that read it. The job files in [deploy/nomad](../../deploy/nomad) show the values that the platform sets. " +
      "To change a value, use [`tuning`](environment.md#tuning).",
    "",
    "Generated from `contracts/` by `npm run docs`.",
    "",
  ].join("\n");
}

function formatSecret({ field, origin, required, purpose }: Secret, index: number, all: readonly Secret[]): string {
  const mark = origin === "operator" ? required && "required" : origin;
  // Only a field that the operator supplies needs its purpose on the page. Neighbours share a repeated one.
  const needsPurpose = origin === "operator" && !purpose.endsWith(field) && all[index + 1]?.purpose !== purpose;
  const notes = [mark, needsPurpose && purpose].filter(Boolean);
  return `\`${field}\`${notes.length > 0 ? ` (${notes.join("; ")})` : ""}`;
}

/** Shows a route's regular expression as a path, with `*` for one segment. */
function formatRoute(pattern: string): string {
  return pattern.replaceAll("[^/]+", "*").replace(/^\^|\$$/g, "");
}

function formatCodeList(values: readonly string[]): string {
  return values.map((value) => `\`${value}\``).join(", ");
}
