/** Scripts that prepare the app so that its trading agent can trade in a simulation. */
import { serviceUrl } from "../../../constructs/jobs/app-environment";
import { createFakeModelArtifact } from "../../../lab/doubles/rl-service/model";
import { TRADING_AGENT_API_PATH } from "../../../runtime/guardian/agent-runs";
import { readRaisedThresholds } from "./fault-guide";
import { ENVIRONMENT, type Simulation } from "./simulation";

/** Defines `call(method, path, body)`, which returns the API's JSON. */
export const CALL_API = `async function call(method, path, body) {
  const headers = { authorization: "Bearer " + process.env.API_TOKEN, "content-type": "application/json" };
  const response = await fetch("${serviceUrl(ENVIRONMENT, "api")}" + path, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(method + " " + path + ": " + (await response.text()));
  return response.json();
}`;

/** Stores a model of the RL service's double, in place of a training. The app must have created its tables. */
export function storeModel(simulation: Simulation, pair: string): void {
  const model = createFakeModelArtifact(pair, 1, 1, null);
  simulation.query(`
    INSERT INTO agent_versions (id, name, artifact_uri) VALUES ('model', 'double', 'timescale://model_artifacts/model');
    INSERT INTO model_artifacts (id, agent_version_id, artifact_uri, artifact_checksum, artifact_size_bytes, artifact_base64)
    SELECT id, id, artifact_uri, '${model.artifact_checksum}', ${model.artifact_size_bytes}, '${model.artifact_base64}'
    FROM agent_versions`);
}

/** Returns a script that raises the manual's thresholds, allows the pair, and starts a run on it. */
export function scriptAgentStart(pair: string, mode: "paper" | "live", maxOpenPositions: number): string {
  const sources = Object.entries(readRaisedThresholds()).map(([sourceType, freshnessThresholdSeconds]) => ({
    sourceType,
    enabled: true,
    freshnessThresholdSeconds,
  }));
  const limits = { maxPositionSize: 100, leverageCap: 1, maxDailyLoss: 100, maxDrawdown: 100, maxOpenPositions };
  return `${CALL_API}
    await call("PATCH", "/data-sources/config", ${JSON.stringify({ sources })});
    await call("PUT", "/agent/config", ${JSON.stringify({ mode, allowed_instruments: [pair] })});
    const { id } = await call("POST", "/risk-limits", ${JSON.stringify({ name: `${mode} ${pair}`, ...limits })});
    await call("POST", "${TRADING_AGENT_API_PATH}/start", { ...${JSON.stringify({ mode, pair })}, riskLimitSetId: id });`;
}
