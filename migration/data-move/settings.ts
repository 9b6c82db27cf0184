/** Derives the data move's settings and suggested command lines from the environment. */
import { isStoredInPostgres } from "../../contracts/app-store";
import { kvPaths } from "../../contracts/kv";
import { quoteIfNeeded } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../../scripts/command/invocation";
import { buildLeaseCommandHints } from "../../scripts/worker/lease-access";
import { POSTGRES_STORAGE_ENV_FLAGS } from "../../scripts/systems/legacy/variables";
import type { DataMoveSettings } from "./step";

export function buildDataMoveSettings(env: Environment): DataMoveSettings {
  const { dataMove, legacy, markets, tuning } = env;
  const gvfx = gvfxInvocation(env.name);
  return {
    ...dataMove,
    convexUrl: dataMove.convexUrl.replace(/\/+$/, ""),
    sourceUrl: legacy.convexUrl,
    hostAddress: legacy.host.tailnetAddress,
    apiStartsAlone: legacy.commands.startApi !== undefined,
    switchesOn: POSTGRES_STORAGE_ENV_FLAGS.filter((key) => isStoredInPostgres(tuning.worker, key)),
    platform: { tuning, markets, legacy, app: env.app },
    commands: {
      move: `${gvfx} data move`,
      resume: `${gvfx} data move --resume`,
      undo: `${gvfx} data move undo`,
      resumeTrading: `${gvfx} trading resume`,
      giveBack: buildLeaseCommandHints(env).give("legacy"),
      trafficBack: `consul kv put ${kvPaths(env.nomad.namespace).traffic} legacy`,
      import: (side, file) => `${gvfx} data import ${quoteIfNeeded(file)} --to ${side} --replace-everything`,
      adminKey: `${gvfx.replace("npm run", "npm run --silent")} data admin-key`,
    },
  };
}
