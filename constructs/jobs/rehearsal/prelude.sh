# shellcheck shell=sh
# Start of the rehearsal's fetch and database scripts, after backup/prelude.sh.
# shellcheck disable=SC2034,SC2154 # Variables are shared with the other fragments.

restored=$data/restored
# The report task decides the outcome from the step files. Each script runs once and exits with 0, because Nomad would
# restart a failed task on files that it has already changed.
trap 'exit 0' EXIT
mkdir "$steps/@@TASK@@-began"
# The report task must be ready for its stop signal before the run can end.
until [ -e "$steps/reporting" ]; do sleep 0.2; done

# await STEP_FILE [STEP_FILE]: waits until the report task has written either file.
await() {
  # shellcheck disable=SC2016 # The inner shell expands them.
  timeout "$STEP_SECONDS" sh -c 'until [ -e "$1" ] || [ -e "$2" ]; do sleep 0.05; done' sh "$steps/$1" "$steps/${2:-$1}"
}

# bounded PROGRAM...: runs a program, and stops it after STEP_SECONDS or when free space drops below the reserve.
bounded() {
  timeout "$STEP_SECONDS" "$@" &
  program=$!
  # Most of the engine's scripts end within the first, short pause.
  pause=0.05
  while kill -0 "$program" 2>/dev/null; do
    if ! room "$data" 2>"$steps/no-room"; then
      kill "$program" 2>/dev/null
      wait "$program"
      cat "$steps/no-room" >&2
      return 1
    fi
    sleep "$pause"
    pause=0.5
  done
  wait "$program"
}
