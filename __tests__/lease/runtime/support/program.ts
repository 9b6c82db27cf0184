/** Fixtures for tests that run the lease program's modules in this process. */
import type { LeaseLogger } from "../../../../runtime/worker-lease/log";
import type { LeaseSettings, LeaseTimingSettings } from "../../../../runtime/worker-lease/settings-types";

export interface LogLine {
  readonly level: string;
  readonly event: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Returns a logger, and the array in which it records its entries. */
export function recordingLog(): { log: LeaseLogger; lines: LogLine[] } {
  const lines: LogLine[] = [];
  return { lines, log: (level, event, message, fields = {}) => lines.push({ level, event, message, fields }) };
}

/** The lease durations that production uses. */
export const TIMING: LeaseTimingSettings = {
  ttlMs: 10_000,
  lockDelayMs: 12_000,
  renewEveryMs: 1_000,
  requestTimeoutMs: 3_000,
  terminateAfterMs: 8_000,
  killAfterMs: 9_000,
  stopGraceMs: 20_000,
};

export function settingsWith(changes: Partial<LeaseSettings> = {}): LeaseSettings {
  return {
    owner: "nomad",
    keys: { owner: "gvfx/worker-owner", lease: "gvfx/worker-lease" },
    node: "server-1",
    agents: ["http://127.0.0.1:1"],
    servers: [],
    tokenFile: "/nowhere/token",
    port: 0,
    containment: "host",
    fence: "none",
    timing: TIMING,
    ...changes,
  };
}
