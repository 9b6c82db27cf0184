/** Test fixtures: one block of `services` of each kind. */
import { production } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import type { Environment } from "../../../environments/schema";
import { colocated } from "../../environments/support/colocated";

export const SERVICES = {
  redis: { image: "redis:8", port: 6379, volume: "/data", secrets: ["REDIS_PASSWORD"], reachableBy: ["operators"] },
  whoami: { image: "traefik/whoami:v1.11", port: 80, hostPort: 8081, replicas: 2, health: "/health" },
  analytics: {
    image: "postgres:17",
    port: 5432,
    hostPort: 5433,
    secrets: ["POSTGRES_PASSWORD:ANALYTICS_PASSWORD"],
    command: ["-c", "log_line_prefix=${node.class} %{x}"],
    settings: { "discovery.type": "single-node", GREETING: "${NOMAD_ALLOC_ID} {{ env }}" },
  },
  bot: { appImage: "backend", command: ["bun", "run", "scripts/bot.ts"], secrets: ["BINGX_API_KEY"] },
};

/** Returns the worked example with these services, and its secrets in Vault or in Nomad Variables. */
export function withServices(services: object, store: "vault" | "variables" = "vault"): Environment {
  return parseEnvironment("production", { ...(store === "vault" ? production : colocated), services });
}
