# shellcheck shell=sh
# Removes the worker guard (worker-guard.ts), from any partial state. Runs in the checkout, after base-functions.sh.
set -eu
export LC_ALL=C
folder=@@FOLDER@@
# remove_lines FILE TEXT: removes each line that contains TEXT. Unlike BSD's sed, head and tail keep every other byte.
remove_lines() {
  file=$(target_of "$1")
  new=$file.gvfx-new
  rm -f "$new"
  [ -f "$file" ] || return 0
  while :; do
    lines=$(grep -anF "$2" "$file") || { [ $? -eq 1 ] && break; return 1; }
    at=${lines%%:*}
    cp -p "$file" "$new"
    { [ "$at" -eq 1 ] || head -n $((at - 1)) "$file"; tail -n +$((at + 1)) "$file"; } >"$new"
    mv -f "$new" "$file"
  done
}
# remove_addition FILE TEXT: also removes the file, if the guard created it and nothing else was added.
remove_addition() {
  remove_lines "$1" "$2"
  if [ ! -s "$1" ] && [ -e "$folder/created/$(printf %s "$1" | tr / _)" ]; then rm -f "$1"; fi
}
remove_addition backend/.env "$folder/"
remove_addition bunfig.toml "$folder/"
remove_addition backend/bunfig.toml "$folder/"
if [ -f "$folder/exclude-file" ]; then
  exclude=$(cat "$folder/exclude-file")
  remove_addition "$exclude" @@EXCLUDE_PATTERN@@
fi
# Last, because Bun starts nothing while a bunfig.toml names a missing file.
rm -rf "$folder"
