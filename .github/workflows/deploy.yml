# Deploys main one stack at a time: plans, publishes the plan, waits for approval, and applies that plan.
# See docs/guides/review.md.
name: deploy
on:
  push: { branches: [main] }
  workflow_dispatch:
    inputs:
      stack:
        description: Stack to deploy, such as app or one of main.ts; cutover is deployed only on request
        type: string
        required: true
permissions: {}
# Deploys run one at a time, and a running deploy is never cancelled. The newest push replaces older queued runs, because it
# includes their changes. The manually started cutover has its own group, so it never waits for a push.
concurrency:
  group: deploy-${{ inputs.stack == 'cutover' && 'cutover' || 'stacks' }}
  cancel-in-progress: false

# Every stack is planned, even if this push did not touch it, because changes rejected in an earlier run are still pending.
# A plan without changes needs no approval.
jobs:
  # Takes the stacks and their order from the manifest that main.ts writes. Needs no credentials.
  stacks:
    if: vars.GVFX_DEPLOY == 'on'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions: { contents: read }
    outputs:
      order: ${{ steps.list.outputs.order }}
    env:
      GVFX_ENV: production
      CHECKPOINT_DISABLE: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
        with: { terraform: "false", dev: "false" }
      - run: bash .github/synth.sh . "This commit"
      # The cutover stack is deployed only manually, never by a push.
      - id: list
        run: |
          if [ "$GITHUB_EVENT_NAME" = push ]; then
            all=$(npm run --silent gvfx -- review touched)
            order=$(jq --compact-output '. - ["cutover"]' <<<"$all")
          else
            order=$(npm run --silent gvfx -- review touched --of "$STACK")
          fi
          echo "order=$order" | tee -a "$GITHUB_OUTPUT"
        env:
          STACK: ${{ inputs.stack }}

  # One stack at a time, in the order of the list. A failed or rejected stack cancels the following ones.
  # gvfx also refuses a stack whose dependencies have changes that it needs.
  deploy:
    needs: stacks
    if: vars.GVFX_DEPLOY == 'on'
    strategy:
      max-parallel: 1
      fail-fast: true
      matrix:
        stack: ${{ fromJSON(needs.stacks.outputs.order) }}
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: "${{ matrix.stack }}" }
    permissions: { contents: read }
    # These secrets are empty here, but a called workflow receives its environment's secrets only if the caller lists them.
    secrets:
      HCP_PLAN_TOKEN: ${{ secrets.HCP_PLAN_TOKEN }}
      HCP_APPLY_TOKEN: ${{ secrets.HCP_APPLY_TOKEN }}
      CONSUL_HTTP_TOKEN: ${{ secrets.CONSUL_HTTP_TOKEN }}
      PLAN_KEY: ${{ secrets.PLAN_KEY }}
