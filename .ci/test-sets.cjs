"use strict";
/**
 * Assigns test files to CI jobs. The assignment is fixed: it does not depend on the clock or on the machine's speed.
 */

/** Tests that need only Node, but are left out of `npm test`. */
const SLOW = [
  // Model runs, simulated hours, and procedures that are interrupted at every step.
  "app-preload/failing-pairs.",
  "contracts/shell.",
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
  "guardrails/hcl-job.",
  "guardrails/waivers.",
  "migration/cutover/plans-synth.",
  "migration/data-move/app-source.",
  "release/app-source.",
  "release/command.",
  "release/commit-review.",
  "release/runtime-image.",
  "stacks/edits.",
  "systems/terraform/synthesized.",
  // The tooling of the lab and of CI.
  "build/record-tests.",
  "build/test-sets.",
  "drill/",
  "lab/",
];

/**
 * Tests that run on a schedule only: they are too slow for every commit, or cover the lab's test doubles and rendered
 * pages.
 */
const SCHEDULED_PROGRAMS = [
  "app-preload/telegram-lock.",
  "build/project-review.",
  "build/package-install.",
  "cluster/port-guard.programs.",
  "cluster/quiet-week.",
  "command/npm-versions.",
  "contracts/shell.",
  "data/backfill/",
  "data/backup/mirror.",
  "data/backup/off-site.",
  "data/backup/restic.",
  "data/backup/s3.",
  "data/convex/",
  "data/rehearsal/",
  "deploy/own-stacks.programs.",
  "data/volumes/backup.",
  "deploy/images/reproducible.",
  "deploy/preview/",
  "drill/neighbour.",
  "drill/report.",
  "gateway/browser.",
  "jobs/gateway-rollout.",
  "jobs/guard-proxy.",
  "jobs/postgres-maintenance.",
  "lab/",
  // The lifecycle test already covers a data move on every commit.
  "migration/data-move/rehearsal.",
];
/** Program tests that need a checkout of the app: its Convex functions, and simulated hours of its worker. */
const APP_PROGRAMS = ["lab/convex/app-functions.", "market-data/"];

/** Runs the default workflows, and so all quick tests, in a clone. */
const FIRST_RUN = ["build/first-run."];

/** Test files that share one lab, and run in alphabetical order. */
const sharedLab = (...names) => ({ script: "test:e2e", only: names.map((name) => `e2e/${name}.`), lab: true });
/** A test file that creates its own lab. */
const ownLab = (name) => ({ script: `test:${name}`, lab: true });

/**
 * The test sets, by CI trigger and name. A set runs the npm script `script`, limited by the path prefixes (below
 * __tests__) in `only` and `except`. A set with `lab` gets a new lab. One with `app` needs a checkout of the app in
 * GVFX_APP_SOURCE, and one with `convex` the real Convex. `serial` runs one file at a time. A change to a page
 * outdates the sets that have read the page, and those with `checksManual`, which would also read a new one.
 */
module.exports = {
  /** Run by .ci/run. */
  commit: {
    quick: { script: "test", checksManual: true },
    slow: { script: "test:node", only: SLOW },
    "core-programs": { script: "test:programs", except: [...SCHEDULED_PROGRAMS, ...APP_PROGRAMS, ...FIRST_RUN] },
    lifecycle: ownLab("lifecycle"),
  },
  /** Run by .github/workflows/scheduled.yml, one job each. A skipped test fails the set. Disasters come first. */
  scheduled: {
    "total-loss": ownLab("total-loss"),
    "app-nodes-lost": ownLab("app-nodes-lost"),
    runbooks: sharedLab("runbooks"),
    "data-loss": ownLab("data-loss"),
    aging: sharedLab("alerts", "unattended"),
    paging: sharedLab("halt-without-laptop", "paging"),
    faults: sharedLab("egress", "failures", "recovery", "singleton"),
    data: sharedLab("backfill", "backup", "data-move", "pairs"),
    cutover: sharedLab("cutover"),
    platform: sharedLab("access", "cloud", "data-flow", "diff", "metrics", "platform", "teardown", "first-deploy"),
    rollout: sharedLab("postgres", "rollout", "upgrade"),
    rotation: sharedLab("rotation"),
    changes: ownLab("changes"),
    extend: ownLab("extend"),
    "earlier-release": ownLab("earlier-release"),
    programs: { script: "test:programs", only: SCHEDULED_PROGRAMS, except: APP_PROGRAMS },
    "first-run": { script: "test:programs", only: FIRST_RUN },
    existing: { ...ownLab("existing"), app: true },
    "app-images": { ...sharedLab("real-app", "real-app-browser", "trading-halt"), app: true },
    release: { ...sharedLab("release"), app: true },
    "app-work": { ...ownLab("app-work"), app: true },
    exchange: { ...ownLab("exchange"), app: true },
    positions: { ...ownLab("positions"), app: true },
    "market-data": { script: "test:programs", only: APP_PROGRAMS, serial: true, app: true },
    "real-convex": { ...ownLab("real-convex"), app: true, convex: true },
  },
};
