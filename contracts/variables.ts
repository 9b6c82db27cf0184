/** Paths of the Nomad variables that jobs read at run time, and the services that read each. */
import { APP_SERVICES, type AppService } from "./services";

/** Path of the Nomad variable that holds the market catalog. */
export const MARKET_CATALOG_VARIABLE_PATH = "gvfx/market";

/** Returns the path of the Nomad variable that holds a service's settings from the environment's `tuning` section. */
export function getTuningVariablePath(service: AppService): string {
  return `gvfx/tuning/${service}`;
}

/** Name of the app stack's output that repeats the items of the market catalog and tuning variables, by path. */
export const SETTINGS_OUTPUT = "settings";

/** Path prefix of the cutover ledger (the log of cutover events), which has one Nomad variable per entry. */
export const CUTOVER_LEDGER_PATH_PREFIX = "gvfx/cutover";

/**
 * Path prefix of the Nomad variables in which the guardian (monitoring job) writes its entries of the cutover's event
 * log.
 */
export const GUARDIAN_LEDGER_PATH_PREFIX = `${CUTOVER_LEDGER_PATH_PREFIX}/guardian`;

/**
 * Path of the Nomad variable with the state of the guardian (monitoring job): open and undelivered alerts, and when it
 * last ran.
 */
export const INCIDENTS_VARIABLE = "gvfx/guardian/incidents";

/** Services that read the market catalog. */
export const SERVICES_READING_MARKET_CATALOG: readonly AppService[] = ["api", "worker", "frontend"];

/** Returns the paths of the Nomad variables that a service's job may read. */
export function listReadableVariablePaths(service: AppService): string[] {
  return [
    ...(SERVICES_READING_MARKET_CATALOG.includes(service) ? [MARKET_CATALOG_VARIABLE_PATH] : []),
    getTuningVariablePath(service),
  ];
}

/** Services whose settings an environment's `tuning` section can override. */
export const TUNABLE_SERVICES = APP_SERVICES;
