# What main would do, stack after stack: planned, told, approved, and that very plan applied. docs/guides/review.md.
name: deploy
on:
  push: { branches: [main] }
  workflow_dispatch:
    inputs:
      stack:
        description: Stack to deploy; cutover is deployed only so
        type: choice
        options: [foundation, data-plane, app, cutover]
permissions: {}
# One after the other; what is under way comes to its end. Of those that wait, the newest push takes the place of the older ones,
# whose changes it has; cutover, which a person started, waits for nobody's push.
concurrency:
  group: deploy-${{ inputs.stack == 'cutover' && 'cutover' || 'stacks' }}
  cancel-in-progress: false

# Each is planned, whether or not this push touched it: what an earlier run was refused is still to be done. Without changes nobody is asked.
jobs:
  foundation:
    if: vars.GVFX_DEPLOY == 'on' && (github.event_name == 'push' || inputs.stack == 'foundation')
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: foundation }
    permissions: { contents: read }
    # Names alone: no value is known here. A called job is given a secret of its environment only if the caller names it.
    secrets: &secrets
      HCP_PLAN_TOKEN: ${{ secrets.HCP_PLAN_TOKEN }}
      HCP_APPLY_TOKEN: ${{ secrets.HCP_APPLY_TOKEN }}
      CONSUL_HTTP_TOKEN: ${{ secrets.CONSUL_HTTP_TOKEN }}
      PLAN_KEY: ${{ secrets.PLAN_KEY }}

  # Planned when what it depends on is deployed. One that failed or was refused holds up the next.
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

  # A person's, always: it may never follow from a push.
  cutover:
    if: vars.GVFX_DEPLOY == 'on' && inputs.stack == 'cutover'
    uses: ./.github/workflows/deploy-stack.yml
    with: { stack: cutover }
    permissions: { contents: read }
    secrets: *secrets
