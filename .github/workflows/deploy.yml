# Deploys main one stack at a time: plans, publishes the plan, waits for approval, and applies that plan.
# See docs/guides/review.md.
name: deploy
on:
  push: { branches: [main] }
  workflow_dispatch:
    inputs:
      stack:
        description: Stack to deploy; cutover is deployed only on request
        type: choice
        options: [foundation, data-plane, app, cutover]
permissions: {}
# Deploys run one at a time, and a running deploy is never cancelled. The newest push replaces older queued runs, because it
# includes their changes. The manually started cutover has its own group, so it never waits for a push.
concurrency:
  group: deploy-${{ inputs.stack == 'cutover' && 'cutover' || 'stacks' }}
  cancel-in-progress: false

# Every stack is planned, even if this push did not touch it, because changes rejected in an earlier run are still pending.
# A plan without changes needs no approval.
jobs:
  foundation:
    if: vars.GVFX_DEPLOY == 'on' && (github.event_name == 'push' || inputs.stack == 'foundation')
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: foundation }
    permissions: { contents: read }
    # These secrets are empty here, but a called workflow receives its environment's secrets only if the caller lists them.
    secrets: &secrets
      HCP_PLAN_TOKEN: ${{ secrets.HCP_PLAN_TOKEN }}
      HCP_APPLY_TOKEN: ${{ secrets.HCP_APPLY_TOKEN }}
      CONSUL_HTTP_TOKEN: ${{ secrets.CONSUL_HTTP_TOKEN }}
      PLAN_KEY: ${{ secrets.PLAN_KEY }}

  # A stack is planned after its dependencies are deployed. A failed or rejected stack blocks the following ones.
  data-plane:
    needs: foundation
    if: ${{ !cancelled() && !failure() && vars.GVFX_DEPLOY == 'on' && (github.event_name == 'push' || inputs.stack == 'data-plane') }}
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: data-plane }
    permissions: { contents: read }
    secrets: *secrets

  app:
    needs: [foundation, data-plane]
    if: ${{ !cancelled() && !failure() && vars.GVFX_DEPLOY == 'on' && (github.event_name == 'push' || inputs.stack == 'app') }}
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: app }
    permissions: { contents: read }
    secrets: *secrets

  # The cutover stack is deployed only manually, never by a push.
  cutover:
    if: vars.GVFX_DEPLOY == 'on' && inputs.stack == 'cutover'
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: cutover }
    permissions: { contents: read }
    secrets: *secrets
