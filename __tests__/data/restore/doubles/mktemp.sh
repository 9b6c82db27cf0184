#!/bin/sh
# A double of mktemp: runs the real one, and records the path, so that a test can tell its own folders from others'.
path=$(command -p mktemp "$@") || exit
echo "$path" >>"$DOCKER_DOUBLE/temporary"
echo "$path"
