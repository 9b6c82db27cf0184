#!/usr/bin/env bash
# Double of the app's start script, with the same subcommands, pid files, logs and output.
# Like the original, it ignores the worker lease, "stop" does not wait, and "status" always exits with 0.
set -eu
cd "$(dirname "$0")/.."
ROOT_DIR=$PWD
mkdir -p .pids

control() { # VERB LABEL NAME COMMAND...
  local verb=$1 label=$2 name=$3 pid state=down
  shift 3
  if pid=$(cat ".pids/$name.pid") && kill -0 "$pid"; then state=up; fi 2>/dev/null
  case $verb/$state in
    start/down)
      nohup "$@" &>"$name.log" &
      echo $! >".pids/$name.pid"
      echo "$label started (PID $!)${suffix:-}"
      ;;
    start/up) echo "$label already running (PID $pid)" ;;
    stop/up) kill "$pid" && rm ".pids/$name.pid" && echo "$label stopped" ;;
    stop/down) echo "$label not running" ;;
    status/up) echo "$label running (PID $pid)" ;;
    status/down) echo "$label stopped" ;;
    *) echo "expected start, stop, restart or status" >&2 && exit 1 ;;
  esac
}

# As in the original, this function is defined before backend/.env is sourced. The worker guard relies on that.
start_jobs() {
  control start Worker backend-jobs bun run "$ROOT_DIR/backend/src/jobs/worker.ts"
}

set -a && . backend/.env && set +a
port=$(sed -nE 's#^[a-z]+://[^/]*:([0-9]+).*#\1#p' <<<"${RL_SERVICE_URL:-}")
port=${port:-${RL_SERVICE_PORT:-9101}}

verbs=${1:-none}
for verb in ${verbs/restart/stop start}; do
  control "$verb" API backend-api bun run "$PWD/backend/src/api/server.ts"
  if [ "$verb" = start ]; then start_jobs; else control "$verb" Worker backend-jobs; fi
  suffix=" on port $port" control "$verb" "RL service" rl-service \
    env -C backend/rl-service uv run uvicorn server:app --host 0.0.0.0 --port "$port"
done
