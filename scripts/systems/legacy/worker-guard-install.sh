# shellcheck shell=sh
# Installs the worker guard (worker-guard.ts), and prints "gap NAME" for each kind of start that it does not refuse.
# Runs in the checkout, after base-functions.sh and login-environment.sh.
set -eu
folder=@@FOLDER@@
script=@@START_SCRIPT@@
# put FILE TEXT: writes one of the guard's own files atomically.
put() { printf '%s\n' "$2" >"$folder/$1.new"; mv -f "$folder/$1.new" "$folder/$1"; }
# add_line FILE LINE: makes LINE the file's first line, which leaves its last line as it is, with or without a newline.
add_line() {
  file=$(target_of "$1")
  if LC_ALL=C grep -aqsF "$2" "$file"; then return; fi
  new=$file.gvfx-new
  if [ -e "$file" ]; then
    cp -p "$file" "$new"
    { printf '%s\n' "$2"; cat "$file"; } >"$new"
  else
    : >"$folder/created/$(printf %s "$1" | tr / _)"
    printf '%s\n' "$2" >"$new"
  fi
  mv -f "$new" "$file"
}
mkdir -p "$folder/created" "$folder/probe/jobs" "$folder/probe/api"
put .gitignore '*'
put remove.sh @@REMOVE_SCRIPT@@
put refusal.txt @@REFUSAL@@
put preload.mjs @@PRELOAD@@
put start-script.bash @@START_SCRIPT_HOOK@@
put probe/jobs/worker.ts ''
put probe/api/server.ts ''
# Bun starts nothing if its preload is empty or missing after a power cut.
sync

# Keep bunfig.toml out of the app's commits, and so out of its images.
if [ -e .git ] && exclude=$(git rev-parse --git-path info/exclude 2>/dev/null); then
  mkdir -p "$(dirname "$exclude")"
  put exclude-file "$exclude"
  add_line "$exclude" @@EXCLUDE_PATTERN@@
fi
[ -e bunfig.toml ] || add_line bunfig.toml "preload = [\"./$folder/preload.mjs\"]"
[ -e backend/bunfig.toml ] || add_line backend/bunfig.toml "preload = [\"../$folder/preload.mjs\"]"
# A line above a byte-order mark would make that mark a part of the first variable's name.
case $(od -An -tx1 -N2 backend/.env 2>/dev/null | tr -d ' \n') in
  efbb | fffe | feff) ;;
  *) add_line backend/.env @@ENV_LINE@@ ;;
esac
sync

# The evidence. Running the start script itself would start the API, so source the env file as that script does.
set +eu
load_login_environment
root=$PWD
if [ -f "$script" ] && ! grep -q '^[^#]*worker-lease\.mjs' "$script"; then
  said=$(ROOT_DIR=$root bash -c 'start_jobs() { :; }; . backend/.env >/dev/null 2>&1; start_jobs' 2>&1 </dev/null)
  { [ "$said" = "$(cat "$folder/refusal.txt")" ] && awk '
    /^ROOT_DIR=/ { root = 1 }
    /^start_jobs\(\)/ { inside = 1; defined = 1 }
    /^[^#]*jobs\/worker\.ts/ && !inside { other = 1 }
    /^}/ { inside = 0 }
    /^[^#]*backend\/\.env/ { sourced = 1 }
    END { exit !(root && defined && sourced && !other) }' "$script"; } || echo "gap start-script"
fi
# Empty files stand in for the worker and the API.
for directory in . backend; do
  (
    cd "$directory" || exit 1
    bun run "$root/$folder/probe/jobs/worker.ts"
    [ $? = @@REFUSED_STATUS@@ ] && bun run "$root/$folder/probe/api/server.ts"
  ) </dev/null >/dev/null 2>&1 || echo "gap $directory"
done
echo checked
