/** The operator's silences. `gvfx alerts silence` writes them, and the guardian only reads them. */
import { tryParseJson } from "../../shared/http";
import type { OpenPage, AlertSeverityAndMagnitude } from "./conditions";

export const SILENCES_VARIABLE = "gvfx/guardian/silences";

export interface Silence {
  /** ID of the silenced alert. */
  readonly id: string;
  /** ISO time at which the silence expires. */
  readonly until: string;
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

/** Parses the alert silences in a Nomad variable's items, and ignores malformed ones. */
export function parseSilences(items: Readonly<Record<string, string>> | undefined): Silence[] {
  const list = tryParseJson<(Silence | null)[]>(items?.silences ?? "");
  return Array.isArray(list) ? list.flatMap((it) => (it?.id && it.until && it.conditions ? [it] : [])) : [];
}

export const isSilenceActive = ({ until }: Silence, now: number): boolean => Date.parse(until) > now;
