#!/usr/bin/env bash
# Copies a program out of its official image: copy-from-image.sh IMAGE PATH FOLDER
set -euo pipefail
container=$(docker create "$1")
trap 'docker rm --volumes "$container" >/dev/null' EXIT
mkdir -p "$3"
docker cp --follow-link "$container:$2" "$3/"
