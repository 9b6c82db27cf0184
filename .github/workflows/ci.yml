name: ci
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  ci:
    runs-on: ${{ vars.GVFX_TEST_RUNNER || 'ubuntu-24.04' }}
    # 45 minutes for .ci/run, and 15 to download programs and build images.
    timeout-minutes: 60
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
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      # The set-up action also runs npm ci.
      - uses: ./.github/actions/set-up
        with: { terraform: "false" }
      - run: npm start
      - run: npm test
      - run: npm run test:programs -- legacy-systems data-move/host containment/group
