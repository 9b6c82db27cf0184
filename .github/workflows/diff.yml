# Summarizes a pull request's infrastructure changes in one comment.
# docs/guides/review.md covers the setup and each job's permissions.
name: diff
on: pull_request
permissions: {}
concurrency:
  group: diff-${{ github.event.pull_request.number }}
  cancel-in-progress: true
env:
  GVFX_ENV: production
  CHECKPOINT_DISABLE: "1"

jobs:
  # Finds the changed stacks by synthesizing both revisions and comparing the output. Needs no credentials.
  touched:
    if: vars.GVFX_REVIEW == 'on'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions: { contents: read }
    outputs:
      all: ${{ steps.touched.outputs.all }}
      open: ${{ steps.touched.outputs.open }}
      protected: ${{ steps.touched.outputs.protected }}
    steps:
      # Check out the pull request's merge commit. Its first parent is the actual base; the base in the event can be older.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 2 }
      - uses: ./.github/actions/set-up
        with: { terraform: "false" }
      - run: npm run --silent synth
      - run: |
          git worktree add before HEAD^1
          cd before
          npm ci --no-audit --no-fund
          npm run --silent synth
      - id: touched
        run: |
          touched() { npm run --silent gvfx -- review touched before/cdktf.out cdktf.out --of "$1"; }
          # Assign each result separately, because a failure inside an argument would silently yield an empty value.
          all=$(touched foundation,data-plane,app,cutover)
          open=$(touched data-plane,app)
          protected=$(touched foundation,cutover)
          printf '%s\n' "all=$all" "open=$open" "protected=$protected" | tee -a "$GITHUB_OUTPUT"

  # Runs unreviewed code, so its identity can change nothing and read no secrets. It has Nomad's reader token, the
  # secret-free states of data-plane and app, and network access to Nomad's API only. Pull requests from forks are skipped.
  plan:
    needs: touched
    if: needs.touched.outputs.open != '[]' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: review
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
      # Joins the tailnet with GitHub's OIDC token, as an ephemeral node with the environment file's tailnet.reviewTag.
      - uses: tailscale/github-action@780049a30b6ff5c378a9e7b389d15ece7a204888 # v4.1.3
        with:
          oauth-client-id: ${{ vars.TAILSCALE_CLIENT_ID }}
          audience: ${{ vars.TAILSCALE_AUDIENCE }}
          tags: ${{ vars.TAILSCALE_REVIEW_TAG }}
      # Exit code 2 means that there are changes. Any other non-zero code is a failure, which the comment also reports.
      - run: |
          read -ra stacks <<<"$STACKS"
          npm run --silent gvfx -- diff "${stacks[@]}" --json >open.json || test $? = 2
        env:
          STACKS: ${{ join(fromJSON(needs.touched.outputs.open), ' ') }}
          NOMAD_TOKEN: ${{ secrets.NOMAD_READER_TOKEN }}
          TFE_TOKEN: ${{ secrets.HCP_STATE_READER_TOKEN }}
          # Plan on this runner with the reader token. A remote run in HCP Terraform would have the deployer's token.
          TF_FORCE_LOCAL_BACKEND: "1"
      - if: success() || failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: plan-open, path: open.json, retention-days: 31 }

  # Refreshing ACL objects needs deploy permissions, so these stacks are planned only after approval, on a self-hosted
  # runner. Approval grants those permissions to this revision's code, so the reviewer must read it first.
  plan-protected:
    needs: touched
    if: needs.touched.outputs.protected != '[]' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: [self-hosted, gvfx-protected]
    timeout-minutes: 30
    environment: review-protected
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/set-up
      - run: |
          read -ra stacks <<<"$STACKS"
          npm run --silent gvfx -- diff "${stacks[@]}" --json >protected.json || test $? = 2
        env:
          STACKS: ${{ join(fromJSON(needs.touched.outputs.protected), ' ') }}
          TFE_TOKEN: ${{ secrets.HCP_PLAN_TOKEN }}
      - if: success() || failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: plan-protected, path: protected.json }

  # Posts the comment without waiting for approval.
  # Only the comment jobs may write to the pull request, and they have no other credentials.
  comment:
    needs: [touched, plan]
    if: ${{ !cancelled() && needs.touched.result == 'success' && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/comment
        with: { stacks: "${{ needs.touched.outputs.all }}" }

  # Updates the comment with the plans of the protected stacks, once they were approved.
  comment-protected:
    needs: [touched, plan, plan-protected, comment]
    if: ${{ !cancelled() && (needs.plan-protected.result == 'success' || needs.plan-protected.result == 'failure') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/comment
        with: { stacks: "${{ needs.touched.outputs.all }}" }
