#!/bin/sh
# Removes the Docker images that the platform's jobs no longer use. It runs on each app node, as root.
# Usage: gvfx-image-gc FOLDER NAMESPACE WATCH_SECONDS
#
# It watches container starts for WATCH_SECONDS, prunes, and exits. FOLDER has up to three files per image ID, whose
# modification times survive a reboot: first/ID and last/ID for uses in NAMESPACE, and foreign/ID for any other use.
# Terraform interpolates this script, so it must not put braces around a variable name.
set -eu
namespace=$2
mkdir -p "$1/first" "$1/last" "$1/foreign"
cd "$1"

# Records the image of each container that is named on standard input.
record_uses() {
  while read -r container; do
    facts=$(docker container inspect --format '{{println .Image}}{{range .Config.Env}}{{println .}}{{end}}' "$container" 2>/dev/null) || continue
    id=$(printf '%s\n' "$facts" | sed -n '1s/^sha256://p')
    if printf '%s\n' "$facts" | grep -qxF "NOMAD_NAMESPACE=$namespace"; then
      [ -e "first/$id" ] || touch "first/$id"
      touch "last/$id"
    else
      touch "foreign/$id"
    fi
  done
}

# gvfx-images starts every current image once an hour. An image counts as unused only after a whole watch, because the
# node or Docker may have been down before it.
docker ps --all --quiet | record_uses
rm -f watched
{ timeout "$3" docker events --filter type=container --filter event=create --format '{{.Actor.ID}}' ||
  [ $? != 124 ] || touch watched; } | record_uses
[ -e watched ] || { echo "Docker's events were interrupted, so no image is removed" >&2; exit 1; }
docker ps --all --quiet | record_uses

find foreign -type f -mtime +90 -delete
present=$(docker image ls --all --quiet --no-trunc)
rollbacks=
# shellcheck disable=SC2045 # The names are hexadecimal, and are needed newest first.
for id in $(ls -t last); do
  case $present in *"$id"*) ;; *) rm -f "first/$id" "last/$id"; continue ;; esac
  last=$(stat -c %Y "last/$id")
  [ $(($(date +%s) - last)) -gt 86400 ] || continue
  names=$(docker image inspect --format '{{range .RepoDigests}}{{println .}}{{end}}{{range .RepoTags}}{{println .}}{{end}}' "$id" | sort -u | grep .) || continue
  # Keep each repository's newest former image for a rollback. One that served for under half an hour has failed.
  repository=$(printf '%s\n' "$names" | sed -n 's/@.*//p' | head -n 1)
  if [ $((last - $(stat -c %Y "first/$id"))) -ge 1800 ]; then
    case " $rollbacks " in *" $repository "*) ;; *) rollbacks="$rollbacks $repository"; continue ;; esac
  fi
  # The platform pulls by digest, so a tag belongs to another program.
  if [ -e "foreign/$id" ] || printf '%s\n' "$names" | grep -qv @; then continue; fi
  # shellcheck disable=SC2086 # One argument per name.
  docker image rm $names || echo "$repository: the image $id stays" >&2
done
