name: comment
description: Writes the one comment of a pull request from the plans that the jobs before have made
inputs:
  stacks: { description: "stacks that the change touches, as a JSON list", required: true }
runs:
  using: composite
  steps:
    - uses: ./.github/actions/set-up
      with: { terraform: "false" }
    # Merge the artifacts into one folder.
    # Otherwise the paths would depend on their number: only multiple artifacts get subfolders.
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with: { pattern: "plan-*", path: plans, merge-multiple: true }
    - shell: bash
      run: >-
        npm run --silent gvfx -- review comment plans/open.json plans/protected.json
        --number "$NUMBER" --revision "$REVISION" --stacks "$STACKS"
        --absent "No plan yet. foundation and cutover are planned once a reviewer approves it: see the checks of this pull request."
      env:
        GITHUB_TOKEN: ${{ github.token }}
        STACKS: ${{ inputs.stacks }}
        NUMBER: ${{ github.event.pull_request.number }}
        REVISION: ${{ github.event.pull_request.head.sha }}
