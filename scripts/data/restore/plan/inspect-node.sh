# shellcheck shell=sh
# Prints the facts from which a restore is planned, one per line. Read-only. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2043 # the placeholders in the loops expand to lists
root=@@VOLUMES_ROOT@@
for program in @@PROGRAMS@@; do command -v "$program" >/dev/null || echo "missing $program"; done
command -v docker >/dev/null && { docker info >/dev/null 2>&1 || echo "missing docker"; }
[ -d "$root" ] || fail "$root, the node's volume directory, does not exist; deploy foundation, or mount its disk"
echo "free $(df -PB1 "$root" | awk 'NR == 2 { print $4 }')"
[ ! -e @@REPOSITORY_CONFIG@@ ] || echo repository

@@DEFINE_USERS_OF@@
for volume in @@VOLUMES@@; do
  path=$root/$volume
  if [ ! -d "$path" ]; then echo "volume $volume missing"; continue; fi
  state=filled
  [ -n "$(ls -A "$path")" ] || state=empty
  echo "volume $volume $state"
  [ "$(stat -c %d "$path")" = "$(stat -c %d "$root")" ] || echo "mounted $volume"
  users_of "$path" | while read -r user; do echo "user $volume $user"; done
done

for image in @@IMAGES@@; do docker image inspect "$image" >/dev/null 2>&1 || echo "image $image"; done

# Folders that earlier restores left.
for folder in "$root"/@@RESTORE_PREFIX@@*; do
  [ -d "$folder" ] || continue
  echo "restored $(cat "$folder/@@STATE_FILE@@" 2>/dev/null || echo foreign) $folder"
  @@PRINT_RECORD@@
done
@@PRINT_UNFINISHED_SWAPS@@
for folder in "$root"/*@@BEFORE_RESTORE@@* "$root"/*@@UNDONE@@*; do [ ! -d "$folder" ] || echo "aside $folder"; done

# The lock's holder, its containers, and the containers of all restores.
owner=@@LOCK_FOLDER@@
@@PRINT_LOCK_OWNER@@
for who in "$owner"/*; do
  [ ! -f "$who" ] ||
    docker ps --all --filter "label=@@CONTAINER_LABEL@@=${who##*/}" --format 'owned {{.Names}}' 2>/dev/null || true
done
docker ps --all --filter label=@@CONTAINER_LABEL@@ --format 'restoring {{.Names}}' 2>/dev/null || true
