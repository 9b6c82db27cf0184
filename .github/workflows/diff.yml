# What a pull request would do, in words, in one comment. docs/guides/review.md: what has to be set up, and whose rights each job has.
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
  # Needs no credential: both revisions are synthesized, and their texts compared.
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
      # The merge of the pull request. Its first parent is the base that it was merged with; the event names an older one.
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
          # Each by itself: a failure within echo would be an empty answer.
          all=$(touched foundation,data-plane,app,cutover)
          open=$(touched data-plane,app)
          protected=$(touched foundation,cutover)
          printf '%s\n' "all=$all" "open=$open" "protected=$protected" | tee -a "$GITHUB_OUTPUT"

  # Runs what somebody wrote, with an identity that can change nothing and read no secret: Nomad's reader token, the states of
  # data-plane and app, which hold none, and a way to Nomad's API alone. A fork's pull request is not given it.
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
      # Logs in by GitHub's own identity token, as an ephemeral node with the environment file's tailnet.reviewTag.
      - uses: tailscale/github-action@780049a30b6ff5c378a9e7b389d15ece7a204888 # v4.1.3
        with:
          oauth-client-id: ${{ vars.TAILSCALE_CLIENT_ID }}
          audience: ${{ vars.TAILSCALE_AUDIENCE }}
          tags: ${{ vars.TAILSCALE_REVIEW_TAG }}
      # Status 2: there are changes. Every other one but 0 is a failure, of which the comment tells too.
      - run: |
          read -ra stacks <<<"$STACKS"
          npm run --silent gvfx -- diff "${stacks[@]}" --json >open.json || test $? = 2
        env:
          STACKS: ${{ join(fromJSON(needs.touched.outputs.open), ' ') }}
          NOMAD_TOKEN: ${{ secrets.NOMAD_READER_TOKEN }}
          TFE_TOKEN: ${{ secrets.HCP_STATE_READER_TOKEN }}
          # Planned here, by the reader: a run in HCP Terraform would have the deployer's token.
          TF_FORCE_LOCAL_BACKEND: "1"
      - if: success() || failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: plan-open, path: open.json, retention-days: 31 }

  # Refreshing ACL objects needs the rights of a deploy: planned once somebody has approved, on a runner of one's own. Whoever
  # approves lets this revision's code have these rights: they read it first.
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

  # The only jobs that may write to the pull request have no other credential. This one does not wait for the approval.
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

  # The same comment again, now with what was approved.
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
