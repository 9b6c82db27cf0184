#!/usr/bin/env bash
# Synthesizes the checkout in folder $1. On failure, writes the error to the job summary, calling the revision $2.
set -eu
# The preview runs the app that cdktf.json names, as a deploy does, and needs no credentials.
log=$(cd "$1" && npm run --silent gvfx -- preview 2>&1) && exit 0
printf '%s\n' "$log" >&2
{
  printf '## No diff\n\n%s cannot be synthesized, so nothing was compared. Fix: correct this error.\n\n' "$2"
  # The error can quote the pull request. Indenting every line makes a code block that no line can close.
  printf '%s\n' "${log:0:20000}" | tr '\r' '\n' | sed 's/^/    /'
} >>"$GITHUB_STEP_SUMMARY"
exit 1
