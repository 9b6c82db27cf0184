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
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        set: [programs, first-run, platform, existing, faults, trading-halt, recovery, data, data-loss, app-nodes-lost, total-loss, earlier-release, cutover, rollout, rotation, aging, paging, runbooks, app-functions, market-data, app-images, release, app-work, exchange, positions, changes, real-convex]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        # A test runs the lease programs of earlier releases.
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/test-programs
      - if: matrix.set == 'programs'
        run: node scripts/lab/images.mjs
      - if: matrix.set == 'app-functions' || matrix.set == 'market-data' || matrix.set == 'app-images' || matrix.set == 'release' || matrix.set == 'app-work' || matrix.set == 'exchange' || matrix.set == 'existing' || matrix.set == 'positions' || matrix.set == 'real-convex'
        run: git clone --depth 1 -- "${GVFX_APP_REPOSITORY:?set this repository variable to the clone URL of the app}" "$RUNNER_TEMP/app"
        env:
          GVFX_APP_REPOSITORY: ${{ vars.GVFX_APP_REPOSITORY }}
      # Run as root, because the containment tests create PID namespaces.
      # With GVFX_APP_SOURCE, a lab runs the app instead of its doubles.
      - run: sudo env "PATH=$PATH" CI=true CHECKPOINT_DISABLE=1 ${APP:+"GVFX_APP_SOURCE=$APP"} "GVFX_LAB_CONVEX=$CONVEX" node .ci/run-tests.cjs "$SET"
        env:
          SET: ${{ matrix.set }}
          CONVEX: ${{ matrix.set == 'real-convex' && 'official' || '' }}
          APP: ${{ (matrix.set == 'app-functions' || matrix.set == 'market-data' || matrix.set == 'app-images' || matrix.set == 'release' || matrix.set == 'app-work' || matrix.set == 'exchange' || matrix.set == 'existing' || matrix.set == 'positions' || matrix.set == 'real-convex') && format('{0}/app', runner.temp) || '' }}
