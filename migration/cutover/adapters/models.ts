/** Checks that the platform can load the trading agent's models. A `file://` model exists only on the legacy host. */
import { z } from "zod";
import { TRADING_AGENT_API_PATH, type AppApiGetter } from "../../../runtime/guardian/agent-runs";
import { failedOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";

const versionsSchema = z.array(z.object({ id: z.string(), status: z.string(), artifact_uri: z.string().nullish() }));
const runsSchema = z.array(z.object({ status: z.string(), agent_version_id: z.string().nullish() }));

export async function checkTradingModelsLoadable(read: AppApiGetter): Promise<CheckOutcome> {
  const versions = versionsSchema.parse(await read(`${TRADING_AGENT_API_PATH}/versions`));
  const runs = runsSchema
    .parse(await read(`${TRADING_AGENT_API_PATH}/runs`))
    .filter(({ status }) => status !== "stopped");
  // A new trading agent run uses the newest promoted model version, or else the newest version.
  const next = versions.find(({ status }) => status === "promoted") ?? versions.at(0);
  const files = versions.filter(({ artifact_uri }) => artifact_uri?.startsWith("file://"));
  const used = files.filter(({ id }) => id === next?.id || runs.some((run) => run.agent_version_id === id));
  const list = (models: typeof files): string => models.map((it) => `${it.id} (${it.artifact_uri})`).join(", ");
  if (used.length === 0) return passedOutcome(files.length === 0 ? "none" : `unused, and not moved: ${list(files)}`);
  return failedOutcome(
    `the platform cannot read the model files of ${list(used)}, so the trading agent's decisions would fail`,
    "train and promote a new version, which the app stores in Postgres, and start a new run",
  );
}
