# shellcheck shell=sh
# Prints the state of the WAL stream and the start of the newest stored base backup. Read-only. Runs on the backup
# node, inside node-script.sh. contracts/backup-stream.ts describes the files.
cd @@VOLUME@@ || fail "the backup volume cannot be opened"
streams=@@STREAMS_FOLDER@@
# field NAME FILE...: prints each value of a string field in JSON files.
field() {
  name=$1
  shift
  cat "$@" 2>/dev/null | sed -n "s/.*\"$name\": *\"\([^\"]*\)\".*/\1/p"
}

echo "now=$(date -u +%Y-%m-%dT%H:%M:%SZ)"
stream=$(cat "$streams/@@CURRENT_STREAM_FILE@@" 2>/dev/null) || stream=
if [ -n "$stream" ] && [ ! -e "$streams/$stream/@@ENDED_FILE@@" ]; then
  echo "stream=$stream"
  echo "recoveryPoint=$(field time "$streams/$stream/@@MARK_FILE@@")"
fi
# A manifest is copied to this folder only after its base backup is in the repository.
echo "newestBase=$(field startedAt manifests/*.json | sort | tail -n 1)"
