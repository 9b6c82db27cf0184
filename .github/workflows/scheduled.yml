# The tests that do not fit into .ci/run, on the official images. A skipped test fails its job. Sets: .ci/test-sets.cjs.
# The weekly run is opt-in: CONTRIBUTING.md states its cost.
name: scheduled
on:
  schedule: [{ cron: "17 2 * * 1" }]
  workflow_dispatch:
permissions: { contents: read }
concurrency: { group: scheduled }
jobs:
  tests:
    if: vars.GVFX_CI_SCHEDULE == 'on' || github.event_name == 'workflow_dispatch'
    runs-on: ${{ vars.GVFX_TEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        set: [total-loss, app-nodes-lost, runbooks, data-loss, aging, paging, faults, data, cutover, platform, rollout, rotation, changes, extend, earlier-release, programs, first-run, existing, app-images, release, app-work, exchange, positions, market-data, real-convex]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        # A test runs the lease programs of earlier releases.
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/test-programs
      - if: matrix.set == 'programs'
        run: node lab/commands/images.mjs
      # The runner passes the app only to the labs that need it.
      - if: vars.GVFX_APP_REPOSITORY
        run: git clone --depth 1 -- "$GVFX_APP_REPOSITORY" "$RUNNER_TEMP/app"
        env:
          GVFX_APP_REPOSITORY: ${{ vars.GVFX_APP_REPOSITORY }}
      # Run as root, because the containment tests create PID namespaces.
      - run: sudo env "PATH=$PATH" CI=true CHECKPOINT_DISABLE=1 ${APP:+"GVFX_APP_SOURCE=$APP"} node .ci/run-tests.cjs "$SET"
        env:
          SET: ${{ matrix.set }}
          APP: ${{ vars.GVFX_APP_REPOSITORY && format('{0}/app', runner.temp) || '' }}
