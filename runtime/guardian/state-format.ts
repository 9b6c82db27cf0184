/** The format of the guardian's stored state. Reading it trusts nothing: each damaged part is left out, and named. */
import type { Position } from "../../contracts/positions";
import type { Alert } from "../shared/alert-formats";
import { tryParseJson } from "../shared/http";
import { arrayOf, matchesShape, optional, recordOf, tupleOf, type Shape } from "../shared/shape";
import type { OldFormatPagingState } from "./paging/earlier-pages";
import type { StoredIncidents } from "./paging/pagerduty-incidents";
import { RANK_SHAPE } from "./paging/silences";
import type { StoredPageStore } from "./paging/store";

/**
 * Boot information of the node that the guardian runs on. Unlike the system clock, the node's uptime is never adjusted.
 */
export interface NodeBootInfo {
  node: string;
  /** Changes with each boot. Undefined if the kernel does not provide it. */
  bootId?: string;
  uptimeMs: number;
}

export interface GuardianCheckpoint extends NodeBootInfo {
  at: number;
  /** When the planned downtime ends, if one was in effect at this checkpoint. */
  downtimeUntil?: number;
  /** Whether the guardian had received its stop signal. */
  stopped?: boolean;
}

export interface LastKnownExchangePositions {
  at: number;
  positions: Position[];
}

/**
 * Monitor state that cannot be rebuilt after a restart. Each change is a write to Nomad, so no field may change with
 * every check.
 */
export interface PersistedMonitorState {
  /**
   * Whether the legacy worker has ever been seen holding the worker lease (`lease`) and delivering market data
   * (`data`). The absence of either counts as an outage only if it was seen before, because the legacy worker may run
   * without the lease.
   */
  legacy?: { lease: boolean; data: boolean };
  /** The last trading halt or resume that was announced. */
  announced?: { since: string; resumed: boolean };
  /**
   * When the operator paused each run of the trading agent, by run ID. Stored here because the pause event ages out of
   * the app's audit log. Only releases up to 1.2.0 set `paged`.
   */
  pauses?: Record<string, { since: string; paged?: boolean }>;
  positions?: { isLive?: boolean; known?: LastKnownExchangePositions; hasKey?: boolean };
  /**
   * For each batch job in `app.jobs`, the launch times of the failed runs that were already reported, and of the last
   * run that raised an alert. Stored here because Nomad garbage-collects a run within hours.
   */
  runs?: Record<string, { handled: readonly number[]; lastFailed?: number }>;
}

/** A page for which there was no room to store more. `flags` has "c" if it is critical, and "d" if it was delivered. */
export type BriefPage = readonly [id: string, kind: string, flags: string, incident?: string];

export interface StoredPaging extends Partial<StoredPageStore> {
  readonly briefPages?: readonly BriefPage[];
  /** Number of open pages for which there was no room at all. */
  readonly omittedPages?: number;
  /** The undelivered alerts. */
  readonly alerts?: readonly Alert[];
  readonly pagerDuty?: StoredIncidents;
}

export interface StoredState extends PersistedMonitorState, OldFormatPagingState {
  checkpoint?: GuardianCheckpoint;
  paging?: StoredPaging;
}

/** Milliseconds that `Date` can format. */
const TIME: Shape = (value) => typeof value === "number" && value >= 0 && value < 8e15;
const FLAG = optional("boolean");
const STRINGS = arrayOf("string");
const SEVERITY = /^(critical|warning|info)$/;
const MESSAGE = { kind: "string", severity: SEVERITY, summary: "string" } as const;

/** The fields that are read or left out as a whole. */
const FIELDS: Readonly<Record<string, Shape>> = {
  legacy: { lease: "boolean", data: "boolean" },
  announced: { since: "string", resumed: "boolean" },
  pauses: recordOf({ since: "string", paged: FLAG }),
  positions: {
    isLive: FLAG,
    hasKey: FLAG,
    known: optional({ at: TIME, positions: arrayOf({ symbol: "string", side: "string", size: "number" }) }),
  },
  runs: recordOf({ handled: arrayOf("number"), lastFailed: optional("number") }),
  checkpoint: {
    node: "string",
    bootId: optional("string"),
    uptimeMs: TIME,
    at: TIME,
    downtimeUntil: optional(TIME),
    stopped: FLAG,
  },
  paging: {},
  pages: arrayOf({ id: "string", severity: SEVERITY, summary: "string" }),
  outage: { kind: "string", since: TIME, paged: STRINGS },
  halt: {},
};
const PAGING_FIELDS: Readonly<Record<string, Shape>> = {
  omittedPages: "number",
  pagerDuty: {
    serial: TIME,
    open: recordOf({ key: "string", replaced: optional(STRINGS), isAcknowledged: FLAG }),
    ended: STRINGS,
  },
};
/** The lists in `paging`, by the shape of their items. A damaged item does not cost the others. */
const PAGING_LISTS: Readonly<Record<string, Shape>> = {
  pages: {
    ...MESSAGE,
    id: "string",
    facts: optional({}),
    since: TIME,
    deliveredAt: TIME,
    revision: "number",
    history: STRINGS,
    conditions: optional(
      arrayOf({
        key: "string",
        rank: RANK_SHAPE,
        isSent: FLAG,
        isRecovered: FLAG,
        escalation: optional({ count: "number", level: "number" }),
      }),
    ),
  },
  briefPages: tupleOf("string", "string", "string", optional("string")),
  alerts: {
    ...MESSAGE,
    source: "string",
    environment: "string",
    namespace: optional("string"),
    mode: optional("string"),
    at: "string",
    change: optional(/^(new|worse|update|reminder|resolved)$/),
    pages: optional(arrayOf({ id: "string", revision: "number" })),
    replaces: optional("number"),
    dropped: optional("number"),
  },
  recurrences: tupleOf("string", { count: "number", longestMs: "number", beganAt: TIME, endedAt: optional(TIME) }),
  silences: { name: "string", isInAdvance: "boolean", endsAt: "number", counts: recordOf("number"), ended: STRINGS },
};

/** Returns the sound parts of a stored state, and the names of the damaged ones. */
export function parseStoredState(text: string = "{}"): { state: StoredState; damaged: string[] } {
  const state = tryParseJson<Record<string, unknown>>(text);
  if (!state || !matchesShape(state, {})) return { state: {}, damaged: ["all of it"] };
  const damaged: string[] = [];
  const check = (parent: Record<string, unknown>, shapes: Readonly<Record<string, Shape>>): void => {
    for (const [name, shape] of Object.entries(shapes))
      if (!matchesShape(parent[name], optional(shape))) {
        parent[name] = undefined;
        damaged.push(name);
      }
  };
  check(state, FIELDS);
  const paging = (state.paging ?? {}) as Record<string, unknown>;
  check(paging, PAGING_FIELDS);
  for (const [name, shape] of Object.entries(PAGING_LISTS)) {
    const list = paging[name];
    if (matchesShape(list, optional(arrayOf(shape)))) continue;
    paging[name] = Array.isArray(list) ? list.filter((item) => matchesShape(item, shape)) : [];
    damaged.push(name);
  }
  // Every release has stored at least one of these fields.
  if (Object.keys(state).length > 0 && !Object.keys(FIELDS).some((name) => name in state)) damaged.push("all of it");
  return { state, damaged };
}

export function parseStoredCheckpoint(text: string | undefined): GuardianCheckpoint | undefined {
  return parseStoredState(text).state.checkpoint;
}
