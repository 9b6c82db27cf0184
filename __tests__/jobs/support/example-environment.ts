/** Test fixtures: the parsed worked example, and image locks. */
import { IMAGE_ROLES, type ImageLock } from "../../../contracts/images";
import { production, staging as stagingInput } from "../../../environments/example";
import { parseEnvironment } from "../../../environments/parse";
import { colocated } from "../../environments/support/colocated";

export const environment = parseEnvironment("production", production);
export const staging = parseEnvironment("staging", stagingInput);

/** The worked example with every optional job enabled. */
export const everything = parseEnvironment("production", {
  ...production,
  legacy: { ...production.legacy, retired: true },
  binance: { backfillEvery: "5m" },
  marketDataRetention: "30d",
});

/** The same jobs, with their secrets in Nomad Variables. */
export const withoutVault = parseEnvironment("production", {
  ...colocated,
  legacy: { ...colocated.legacy, retired: true },
  binance: { backfillEvery: "5m" },
  marketDataRetention: "30d",
});

export const pinned = Object.fromEntries(
  IMAGE_ROLES.map((role, i) => [
    role,
    {
      digest: `sha256:${String(i + 1)
        .repeat(64)
        .slice(0, 64)}`,
      source: null,
    },
  ]),
) as unknown as ImageLock;
export const unpinned = Object.fromEntries(
  IMAGE_ROLES.map((role) => [role, { digest: null, source: null }]),
) as unknown as ImageLock;
