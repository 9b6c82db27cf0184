/** The metrics page's definition: constructs/metrics writes it, and runtime/dashboard draws it. */

/** One graph of the metrics page, with its PromQL query. */
export interface Panel {
  readonly title: string;
  readonly expr: string;
  /** The label whose value names each series. Omit it for a single series. */
  readonly by?: string;
  readonly unit: "seconds" | "days" | "bytes" | "percent" | "perSecond" | "count" | "yes";
  /** The threshold at which an alert fires. */
  readonly limit?: number;
}

/** A titled group of metrics page panels. */
export interface Section {
  readonly title: string;
  readonly panels: readonly Panel[];
}

/** An event annotation that is drawn on every graph. */
export interface GraphAnnotation {
  readonly what: string;
  readonly expr: string;
  readonly by: string;
  /**
   * When to draw the annotation: a value changes, a series appears, for as long as a series exists, or while it is
   * missing.
   */
  readonly when: "changes" | "appears" | "lasts" | "missing";
}

/** Settings and queries for the status summary at the top of the metrics page. */
export interface StatusSummaryConfig {
  readonly nodes: readonly string[];
  readonly maxLagSeconds: number;
  readonly queries: Readonly<
    Record<
      | "halt"
      | "killSwitch"
      | "agent"
      | "owner"
      | "worker"
      | "nodes"
      | "backupLag"
      | "rehearsals"
      | "positionsEnabled"
      | "positionSizes"
      | "differences"
      | "unsettled"
      | "positionsAge",
      string
    >
  >;
}

/** The metrics page's definition, which the browser loads as JSON. */
export interface Dashboard {
  readonly environment: string;
  readonly state: StatusSummaryConfig;
  /** PromQL query for the open alerts that the guardian (monitoring service) has sent to the operator. */
  readonly pages: string;
  readonly sections: readonly Section[];
  readonly marks: readonly GraphAnnotation[];
}
