/** The safety code, and the tests that must catch its bugs. */

export interface Subject {
  /** Path prefixes of the files to mutate. */
  readonly sources: readonly string[];
  /** Path prefixes of the test files, below __tests__. */
  readonly tests: readonly string[];
  /** Matches the title or message of a failure that comes from a hash or from source text, and so does not count. */
  readonly ignoredFailures?: RegExp;
}

export const SUBJECTS: Readonly<Record<string, Subject>> = {
  guardrails: {
    sources: ["constructs/guardrails/"],
    tests: ["guardrails/"],
  },
  lease: {
    sources: ["runtime/worker-lease/"],
    // Without the model runs and the program tests, which would take minutes for each survivor.
    tests: [
      ...["clock", "consul", "endpoints", "fence", "fence-worker", "loop", "loop-ends", "main", "output", "protocol"],
      ...["public-address", "settings", "status", "stores", "writer"],
    ]
      .map((name) => `lease/runtime/${name}.test`)
      .concat("lease/containment/decisions.", "lease/containment/processes."),
    ignoredFailures: /adapt the planted defect/,
  },
  halt: {
    sources: [
      "runtime/guardian/trading-halt.ts",
      "runtime/guardian/halt-record.ts",
      "constructs/gateway/halt.ts",
      "scripts/trading/access.ts",
      "scripts/trading/halt-store.ts",
      "scripts/trading/layers.ts",
      "scripts/trading/operations.ts",
      "scripts/trading/state.ts",
    ],
    tests: [
      ...["command", "guardian", "halt-record", "halt-store", "operations"].map((name) => `trading/${name}.`),
      ...["gateway/halt-rules.", "gateway/protection."],
    ],
  },
  preload: {
    sources: ["runtime/app-preload/"],
    // Without the program tests, which start Bun and Postgres.
    tests: [
      ...["api-handler", "comparison", "corrections", "due-polls", "exchange-client", "install", "lock-tracker"],
      ...["impossible-values", "positions", "repair", "series-repair"],
    ].map((name) => `app-preload/${name}.test`),
  },
  "job-runner": {
    sources: ["runtime/job-runner/"],
    tests: ["jobs/job-runner"],
  },
  guardian: {
    sources: ["auto-rollback", "cutover-switches", "lock-reaper", "trigger-", "verdict"].map(
      (name) => `runtime/guardian/${name}`,
    ),
    tests: [
      ...["auto-rollback.", "lock-reaper.", "loop.", "outages.", "rollback.", "trigger-", "verdict."].map(
        (name) => `guardian/${name}`,
      ),
      "app-preload/locks.",
    ],
  },
};
