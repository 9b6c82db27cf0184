# One stack: its plan is made and told, somebody approves, and that very plan is applied, or nothing.
name: deploy a stack
on:
  workflow_call:
    inputs:
      stack: { type: string, required: true }
    # Of the environments deploy-plan and production. Not required: GitHub asks the caller for those, who has none.
    secrets: { HCP_PLAN_TOKEN: {}, HCP_APPLY_TOKEN: {}, PLAN_KEY: {}, CONSUL_HTTP_TOKEN: {} }
permissions: {}
env:
  GVFX_ENV: production
  CHECKPOINT_DISABLE: "1"
  STACK: ${{ inputs.stack }}

jobs:
  plan:
    runs-on: [self-hosted, gvfx-deploy]
    timeout-minutes: 30
    # Of main alone, whose code is reviewed: nobody is asked for a plan of it.
    environment: deploy-plan
    permissions: { contents: read }
    outputs:
      status: ${{ steps.plan.outputs.status }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
      - id: plan
        run: |
          status=0
          npm run --silent gvfx -- diff "$STACK" --save plans --comment words.md --revision "$GITHUB_SHA" || status=$?
          cat words.md >>"$GITHUB_STEP_SUMMARY"
          echo "status=$status" >>"$GITHUB_OUTPUT"
          # 2: there are changes. Every other one but 0 is a failure.
          [ "$status" = 0 ] || [ "$status" = 2 ]
        env:
          TFE_TOKEN: ${{ secrets.HCP_PLAN_TOKEN }}
      # In HCP Terraform a saved plan is the name of a run. Elsewhere it can hold secrets, and an artifact is read by many.
      - if: steps.plan.outputs.status == '2'
        run: gpg --batch --quiet --symmetric --cipher-algo AES256 --pinentry-mode loopback --passphrase-fd 0 --output "$STACK.tfplan.gpg" "plans/$STACK.tfplan" <<<"$PLAN_KEY"
        env:
          PLAN_KEY: ${{ secrets.PLAN_KEY }}
      # Kept as long as GitHub waits for a reviewer, 30 days, and one more.
      - if: steps.plan.outputs.status == '2'
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: "saved-plan-${{ inputs.stack }}", path: "${{ inputs.stack }}.tfplan.gpg", if-no-files-found: error, retention-days: 31 }
      - if: always()
        run: rm -rf plans ./*.tfplan.gpg

  apply:
    needs: plan
    if: needs.plan.outputs.status == '2'
    runs-on: [self-hosted, gvfx-deploy]
    # The longest deploy: three servers one after the other, each with its waits.
    timeout-minutes: 90
    # Its reviewers have the words of the plan in this run's summary.
    environment: production
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: "saved-plan-${{ inputs.stack }}" }
      - run: |
          gpg --batch --quiet --decrypt --pinentry-mode loopback --passphrase-fd 0 --output plan.tfplan "$STACK.tfplan.gpg" <<<"$PLAN_KEY"
          # Without a Consul token the claims cannot be read, and the reviewer's approval is the confirmation.
          confirm=()
          [ -n "$CONSUL_HTTP_TOKEN" ] || confirm=(--yes)
          npm run --silent gvfx -- deploy "$STACK" --plan plan.tfplan "${confirm[@]}"
        env:
          CONSUL_HTTP_TOKEN: ${{ secrets.CONSUL_HTTP_TOKEN }}
          PLAN_KEY: ${{ secrets.PLAN_KEY }}
          TFE_TOKEN: ${{ secrets.HCP_APPLY_TOKEN }}
      - if: always()
        run: rm -f plan.tfplan ./*.tfplan.gpg
