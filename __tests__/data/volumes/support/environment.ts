/** The worked example with services that have volumes. */
import { production } from "../../../../environments/example";
import { parseEnvironment } from "../../../../environments/parse";
import type { Environment, EnvironmentInput } from "../../../../environments/schema";

export const SERVICES = {
  redis: { image: "redis:8", port: 6379, volume: "/data" },
  notes: { image: "example/notes:1", volume: "/var/lib/notes" },
  cache: { image: "example/cache:1", volume: { path: "/cache", backup: false, reason: "only a cache" } },
} as const satisfies EnvironmentInput["services"];

export const withServices = (services: EnvironmentInput["services"] = SERVICES): Environment =>
  parseEnvironment("production", { ...production, services });
