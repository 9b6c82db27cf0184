/** Derives the benchmarks' large environment from any other: a production or a lab. */
import { BACKEND_JOB_DB_POOL_SIZE } from "../../contracts/postgres";
import type { EnvironmentFile, EnvironmentInput } from "../../environments/schema";
import { withDefaults } from "../../environments/with-defaults";

/** A run has its pool, and one more connection for its lock. */
const CONNECTIONS_PER_JOB = BACKEND_JOB_DB_POOL_SIZE + 1;
const FIRST_SERVICE_PORT = 16_000;

/**
 * Returns `base` with `factor` times its pairs, and `factor` times a usual operator's two jobs and one service. The
 * added pairs are made up. The jobs only print Bun's version, and the services are idle Redis servers.
 */
export function largeEnvironment(base: EnvironmentFile, factor: number = 10): EnvironmentInput {
  const input = withDefaults(base);
  const { markets, dataPlane } = input;
  const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
  const pairs = times((markets.gold.length + markets.crypto.length) * (factor - 1), (i) => `COIN${i}-USDT`);
  const job = { command: ["bun", "--version"], memory: "128MiB", cpuMhz: 20 };
  const jobs = times(factor, (i) => [
    [`report-${i}`, { ...job, cron: `${i % 60} 6 * * *`, timeZone: "Europe/Berlin", secrets: ["OPENAI_API_KEY"] }],
    [`cleanup-${i}`, { ...job, every: "1d" }],
  ]).flat();
  const service = { image: "redis:8", port: 6379, reachableBy: ["operators"], memory: "32MiB", cpuMhz: 20 };
  const services = times(factor, (i) => [
    `cache-${i}`,
    { ...service, hostPort: FIRST_SERVICE_PORT + i, ...(i % 2 === 0 && { volume: "/data" }) },
  ]);
  const maxConnections = dataPlane.postgres.maxConnections + CONNECTIONS_PER_JOB * jobs.length;
  return {
    ...input,
    markets: {
      ...markets,
      crypto: [...markets.crypto, ...pairs],
      bingxOverride: markets.bingxOverride && [...markets.bingxOverride, ...pairs],
    },
    app: { ...input.app, jobs: { ...input.app?.jobs, ...Object.fromEntries(jobs) } },
    services: { ...input.services, ...Object.fromEntries(services) },
    dataPlane: { ...dataPlane, postgres: { ...dataPlane.postgres, maxConnections } },
  };
}
