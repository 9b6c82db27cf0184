/** What the comparison of positions stores with the incidents, so that a new guardian continues where it stopped. */
import type { Position, Rejection } from "../../contracts/positions";

export interface PositionPage {
  severity: string;
  summary: string;
}

export interface BooksPage extends PositionPage {
  /** The symbols that were paged for. */
  symbols: string[];
  /** The sides with a confirmed difference, such as "XAUT-USDT long". */
  sides: string[];
}

export interface RejectionPage extends PositionPage {
  nodes: string[];
}

export interface KnownPositions {
  at: number;
  positions: Position[];
}

/** Each change is a write to Nomad, so nothing here may change with every reading. */
export interface PositionState extends Partial<Record<Rejection, RejectionPage>> {
  books?: BooksPage;
  unread?: PositionPage;
  /** From the last reading of the app's books. */
  isLive?: boolean;
  known?: KnownPositions;
  hasKey?: boolean;
}

export const REJECTIONS: readonly Rejection[] = ["key", "address", "clock"];
export const POSITION_CONDITIONS = ["books", ...REJECTIONS, "unread"] as const;

export type PositionAlertSender = (
  condition: (typeof POSITION_CONDITIONS)[number],
  severity: string,
  summary: string,
) => void;

/** Joins the first `limit` items and counts the rest, so that a page fits every destination. */
export function joinFirst(items: readonly string[], limit: number, separator: string): string {
  const rest = items.length > limit ? [`and ${items.length - limit} more`] : [];
  return [...items.slice(0, limit), ...rest].join(separator);
}
