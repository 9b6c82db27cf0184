# shellcheck shell=sh
# Replaces a service's volume with the restored one, and keeps the old data. Runs on a node, inside node-script.sh.
volume=@@VOLUME@@
restored=@@RESTORED@@
kept=@@KEPT@@
[ -d "$restored" ] || fail "$restored is missing; nothing was renamed"
users=$(users_of "$volume" | tr '\n' ' ')
[ -z "$users" ] || fail "$volume is still in use, so nothing was renamed: $users"
sync
if [ -d "$volume" ]; then
  mv -T "$volume" "$kept"
  rm -f "$kept/@@NOT_RESTORED_FILE@@"
fi
mv -T "$restored" "$volume"
[ ! -d "$kept" ] || rmdir "$kept" 2>/dev/null || echo kept
sync
