/** The operator's silences. `gvfx alerts silence` writes them, and the guardian only reads them. */
import { tryParseJson } from "../../shared/http";
import { matchesShape, optional, recordOf, type Shape } from "../../shared/shape";
import type { OpenPage, AlertSeverityAndMagnitude } from "./conditions";

export const SILENCES_VARIABLE = "gvfx/guardian/silences";
/** Maximum duration of a silence, so that a silenced alert is not forgotten. */
export const LONGEST_SILENCE_MS = 7 * 86_400_000;

export interface Silence {
  /** ID of the silenced alert. */
  readonly id: string;
  /** ISO time at which the silence expires. */
  readonly until: string;
  /** The duration that the operator asked for. It limits the silence if the operator's clock is ahead. */
  readonly durationMs?: number;
  /**
   * The silenced conditions, by ID. Any other condition of the same alert, or a more severe one, still sends a
   * notification.
   */
  readonly conditions: Readonly<Record<string, AlertSeverityAndMagnitude>>;
}

/** The response to GET /pages. */
export interface OpenPagesResponse {
  readonly pages: readonly OpenPage[];
  /** False until the open alerts that the previous guardian stored have been loaded. */
  readonly isComplete: boolean;
  readonly silences: readonly Silence[];
  /** Set while the destination does not accept alerts. */
  readonly undelivered?: { readonly count: number; readonly error: string };
}

export const RANK_SHAPE: Shape = { severity: /^(critical|warning)$/, level: "number" };
const SILENCE_SHAPE: Shape = {
  id: "string",
  until: (value) => typeof value === "string" && !Number.isNaN(Date.parse(value)),
  durationMs: optional("number"),
  conditions: recordOf(RANK_SHAPE),
};

/** Parses the alert silences in a Nomad variable's items, and ignores malformed ones. */
export function parseSilences(items: Readonly<Record<string, string>> | undefined): Silence[] {
  const list = tryParseJson<Silence[]>(items?.silences ?? "");
  return Array.isArray(list) ? list.filter((it) => matchesShape(it, SILENCE_SHAPE)) : [];
}

export const isSilenceActive = ({ until }: Silence, now: number): boolean => Date.parse(until) > now;
