# Shows a pull request's infrastructure changes. See docs/guides/review.md.
# A pull request can edit this file, so no job here may use deploy credentials or a self-hosted runner.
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
  # Synthesizes both revisions and writes their differences to the job summary. Needs no set-up, and runs for forks too.
  touched:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions: { contents: read }
    outputs:
      open: ${{ steps.touched.outputs.open }}
    steps:
      # Check out the pull request's merge commit. Its first parent is the actual base; the base in the event can be older.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 2 }
      - uses: ./.github/actions/set-up
        with: { terraform: "false", dev: "false" }
      - run: |
          git worktree add before HEAD^1
          cd before
          # Each started minute is billed, so share the packages unless the pull request changes them.
          if cmp -s package-lock.json ../package-lock.json; then cp -al ../node_modules .; else npm ci --no-audit --no-fund --omit=dev; fi
      - run: bash .github/synth.sh . "The pull request"
      - run: bash .github/synth.sh before "The base branch"
      - id: touched
        run: |
          npm run --silent gvfx -- review diff before/cdktf.out cdktf.out --comment changes.md --revision "$REVISION" --json >changes.json
          cat changes.md >>"$GITHUB_STEP_SUMMARY"
          # Assign the result first, because a failure inside an argument would silently yield an empty value.
          open=$(npm run --silent gvfx -- review touched before/cdktf.out cdktf.out --of data-plane,app)
          echo "open=$open" | tee -a "$GITHUB_OUTPUT"
        env:
          REVISION: ${{ github.event.pull_request.head.sha }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: plan-offline, path: changes.json, retention-days: 31 }

  # The optional live plan. Foundation and cutover need deploy credentials, so only deploy.yml plans them.
  # Runs unreviewed code, so its identity can change nothing and read no secrets. It has Nomad's reader token, the
  # secret-free states of data-plane and app, and network access to Nomad's API only. Pull requests from forks are skipped.
  plan:
    needs: touched
    if: vars.GVFX_REVIEW == 'on' && needs.touched.outputs.open != '[]' && github.event.pull_request.head.repo.full_name == github.repository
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

  # Only the comment jobs may write to the pull request, and they have no other credentials.
  # A fork's token is read-only, so its changes stay in the job summary.
  comment:
    needs: touched
    if: github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/comment
        with: { file: changes.json }

  # Posts the live plan as a second comment.
  comment-plan:
    needs: [touched, plan]
    if: ${{ !cancelled() && vars.GVFX_REVIEW == 'on' && needs.touched.result == 'success' && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./.github/actions/comment
        with: { file: open.json, stacks: "${{ needs.touched.outputs.open }}" }
