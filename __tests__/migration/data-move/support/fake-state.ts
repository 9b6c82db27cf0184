/** The data that ClientsDouble holds, and its value before a move. */
import type { TradingHalt } from "../../../../runtime/guardian/halt-record";
import type { DataMoveVerdictAndReport } from "../../../../migration/data-move/clients";
import type { KillSwitchSetting } from "../../../../migration/systems/legacy-api";
import type { DatabaseWriterProcess } from "../../../../scripts/systems/legacy/types";

export type Rows = Record<string, string[]>;

export interface ConvexState {
  rows: Rows;
  variables: Record<string, string>;
  functions: string | undefined;
}

export interface State {
  running: Record<DatabaseWriterProcess, boolean>;
  files: Record<string, string>;
  source: ConvexState;
  target: ConvexState;
  killSwitch: KillSwitchSetting;
  /** The operator's trading halt, as stored in Consul. */
  halt?: TradingHalt;
  openOrders: number;
  evidence: DataMoveVerdictAndReport;
  /** The holder of the Consul lock. */
  lock: string | undefined;
  owners: { worker: string | undefined; traffic: string | undefined };
  timescale: { source: Record<string, string[]>; target: Record<string, string[]> };
}

export const KEPT_LINE =
  "# by hand, do not touch\nexport CONVEX_URL='http://127.0.0.1:3210'\r\nAPI_TOKEN=t0p-secret\n#CONVEX_URL=http://elsewhere\nLAST=1";

export function startState(): State {
  return {
    running: { worker: true, api: true },
    files: { "backend/.env": KEPT_LINE },
    source: {
      rows: {
        trades: ["t1", "t2"],
        ingestion_runs: ["2026-01-01T00:00:00.000Z done", "2026-01-01T00:01:00.000Z running"],
        _storage: ["file1"],
      },
      variables: { MODEL_KEY: "s3cret-of-convex" },
      functions: "v1",
    },
    target: { rows: {}, variables: {}, functions: undefined },
    killSwitch: { enabled: false, reason: null },
    openOrders: 1,
    evidence: { verdict: undefined, record: undefined },
    lock: undefined,
    owners: { worker: "legacy", traffic: "legacy" },
    timescale: { source: { orders: ["o1"] }, target: {} },
  };
}
