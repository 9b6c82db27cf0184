"use strict";
/**
 * Assigns test files to CI jobs. The assignment is fixed: it does not depend on the clock or on the machine's speed.
 */

/** Tests that need only Node, but are left out of `npm test`. */
const SLOW = [
  // Model runs, simulated hours, and procedures that are interrupted at every step.
  "data/backfill/",
  "data/snapshot/damage.",
  "deploy/hcp/init.",
  "guardian/outages.",
  "guardian/simulation/",
  "lease/model/",
  "migration/model/",
  "migration/cutover/procedure.",
  "migration/data-move/procedure.",
  "migration/data-move/storage.",
  // Each case synthesizes the stacks, or starts git or a shell many times.
  "deploy/diff/changes.",
  "deploy/init/command.",
  "deploy/preview/command.",
  "deploy/review/offline-diff.",
  "migration/cutover/plans-synth.",
  "migration/data-move/app-source.",
  "release/app-source.",
  "release/command.",
  "release/commit-review.",
  "release/runtime-image.",
  "stacks/edits.",
  "systems/terraform/synthesized.",
  // The tooling of the lab and of CI.
  "build/test-sets.",
  "drill/",
  "lab/",
];

/**
 * Tests that run on a schedule only: they are too slow for every commit, or cover the lab's test doubles and rendered
 * pages.
 */
const SCHEDULED_PROGRAMS = [
  "cluster/quiet-week.",
  "command/npm-versions.",
  "data/backfill/",
  "data/backup/mirror.",
  "data/backup/off-site.",
  "data/backup/restic.",
  "data/backup/s3.",
  "data/convex/",
  "data/rehearsal/",
  "deploy/images/reproducible.",
  "deploy/preview/",
  "drill/report.",
  "jobs/postgres-maintenance.",
  "lab/",
  // The lifecycle test already covers a data move on every commit.
  "migration/data-move/rehearsal.",
];
/** Program tests that need a checkout of the app. */
const APP_PROGRAMS = ["lab/convex/app-functions."];
/** Simulated hours of the app's real worker. They also need a checkout of the app. */
const MARKET_DATA = ["market-data/"];

/** Runs the default workflows, and so all quick tests, in a clone. */
const FIRST_RUN = ["build/first-run."];

const labSet = (...names) => ({ script: "test:e2e", only: names.map((name) => `e2e/${name}.`) });

/**
 * The test sets, by CI trigger and name. A set runs the npm script `script`, limited by the path prefixes (below
 * __tests__) in `only` and `except`. Each set that uses a lab gets a new one.
 */
module.exports = {
  /** Run by .ci/run. */
  commit: {
    quick: { script: "test" },
    slow: { script: "test:node", only: SLOW },
    "core-programs": { script: "test:programs", except: [...SCHEDULED_PROGRAMS, ...MARKET_DATA, ...FIRST_RUN] },
    lifecycle: { script: "test:lifecycle" },
  },
  /** Run by .github/workflows/scheduled.yml, one job each. A skipped test fails the set. */
  scheduled: {
    programs: { script: "test:programs", except: [...APP_PROGRAMS, ...MARKET_DATA, ...FIRST_RUN] },
    "first-run": { script: "test:programs", only: FIRST_RUN },
    platform: labSet("access", "cloud", "data-flow", "diff", "metrics", "platform", "teardown", "first-deploy"),
    existing: { script: "test:existing" },
    faults: labSet("egress", "failures", "singleton"),
    "trading-halt": labSet("halt-without-laptop", "trading-halt"),
    recovery: labSet("recovery"),
    data: labSet("backfill", "backup", "data-move", "pairs"),
    "data-loss": { script: "test:data-loss" },
    "app-nodes-lost": { script: "test:app-nodes-lost" },
    "total-loss": { script: "test:total-loss" },
    "earlier-release": { script: "test:earlier-release" },
    cutover: labSet("cutover"),
    rollout: labSet("postgres", "rollout", "upgrade"),
    rotation: labSet("rotation"),
    aging: labSet("alerts", "unattended"),
    paging: labSet("paging"),
    runbooks: labSet("runbooks"),
    "app-functions": { script: "test:programs", only: APP_PROGRAMS },
    "market-data": { script: "test:market-data" },
    "app-images": labSet("real-app", "real-app-browser", "trading-halt"),
    release: labSet("release"),
    "app-work": { script: "test:app-work" },
    exchange: { script: "test:exchange" },
    positions: { script: "test:positions" },
    changes: { script: "test:changes" },
    "real-convex": { script: "test:real-convex" },
  },
};
