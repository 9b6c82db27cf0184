# By default only the job `ci` runs. CONTRIBUTING.md states what each job costs, and the variable that enables it.
name: ci
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
        with: { terraform: "false" }
      - run: bash .ci/checks
      - run: npm test
  # Everything in .ci/run, including the lifecycle test in a lab.
  lab:
    if: vars.GVFX_CI_LAB == 'on'
    runs-on: ${{ vars.GVFX_TEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        # A test runs the lease programs of earlier releases.
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/test-programs
      # Run as root, because the containment tests create PID namespaces.
      - run: sudo env "PATH=$PATH" GVFX_REQUIRE_LAB=1 bash .ci/run
  # Tests on macOS, as on the operator's laptop, which has BSD tools, bash 3.2 and no /proc.
  macos:
    if: vars.GVFX_CI_MACOS == 'on'
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      # The set-up action also runs npm ci.
      - uses: ./.github/actions/set-up
        with: { terraform: "false" }
      - run: npm start
      - run: npm run test:node
      - run: npm run test:programs -- migration/legacy- migration/data-move/ containment/group
