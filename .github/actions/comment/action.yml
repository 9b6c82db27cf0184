name: comment
description: Creates or updates a pull request comment from the diff that an earlier job uploaded
inputs:
  file: { description: name of the diff's JSON file, required: true }
  stacks: { description: "stacks that the diff must cover, as a JSON list", default: "[]" }
runs:
  using: composite
  steps:
    - uses: ./.github/actions/set-up
      with: { terraform: "false", dev: "false" }
    # Merge the artifacts into one folder.
    # Otherwise the paths would depend on their number: only multiple artifacts get subfolders.
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with: { pattern: "plan-*", path: plans, merge-multiple: true }
    - shell: bash
      run: >-
        npm run --silent gvfx -- review comment "plans/$FILE"
        --number "$NUMBER" --revision "$REVISION" --stacks "$STACKS"
      env:
        GITHUB_TOKEN: ${{ github.token }}
        FILE: ${{ inputs.file }}
        STACKS: ${{ inputs.stacks }}
        NUMBER: ${{ github.event.pull_request.number }}
        REVISION: ${{ github.event.pull_request.head.sha }}
