# shellcheck shell=sh
# Reports the legacy host's processes and free disk space. Runs in the app's checkout, after base-functions.sh and
# process-functions.sh. buildHostInspectionScript in scripts.ts documents the output, and appends the calls to running
# and others.
# running WRITER PID_FILE: reports the PID file's process and its selected environment variables.
running() {
  pid=$(pid_in "$2"); [ -n "$pid" ] || return 0
  args=$(args_of "$pid") || return 0
  echo "running $1 $pid $(field "$args")"
  environment_of "$pid" 2>/dev/null | grep -aE '^(@@VARIABLE_NAMES@@)=.' | while IFS= read -r line; do
    echo "variable $1 ${line%%=*} $(field "${line#*=}")"
  done
}
# others WRITER PROGRAM: reports every process whose command line contains PROGRAM. A process with an unreadable
# working directory is skipped if it runs in a container or has exited.
others() {
  matching "$2" | while read -r pid args; do
    if ! directory=$(directory_of "$pid" 2>/dev/null); then
      if in_container "$pid" 2>/dev/null || ! args_of "$pid" >/dev/null; then continue; fi
    fi
    echo "match $1 $pid $(field "$args") $(field "$directory")"
  done
}
list_parents
# Get the checkout path the same way as the directories above, so that symlinks and escapes match.
echo "checkout $(field "$(directory_of $$ 2>/dev/null)")"
df -Pk . | awk 'NR == 2 { print "free " $4 }'
