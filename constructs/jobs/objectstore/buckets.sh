#!/bin/sh
# The object store job's poststart task, which runs in the MinIO client image. It creates Convex's versioned buckets,
# the marker bucket, and a user with its own policy for Convex and for the backup. It is idempotent, and updates what an
# earlier version created. Secret keys are passed on stdin, never as arguments. The official image has no grep.
#
# Changing anything but a comment line restarts the object store at the next deploy.
set -eu
tries=0
until printf '%s\n%s\n' "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" | mc --quiet alias set gvfx "$MINIO_URL" >/dev/null 2>&1; do
  tries=$((tries + 1))
  [ "$tries" -lt 60 ] || { echo "buckets: MinIO at $MINIO_URL was unreachable or rejected the root credentials for 60 s" >&2; exit 1; }
  sleep 1
done
# Creates versioned buckets, and replaces their lifecycle rules.
buckets() { # RULES_FILE BUCKET...
  rules=$1
  shift
  for bucket in "$@"; do
    mc --quiet mb --ignore-existing "gvfx/$bucket"
    mc --quiet version enable "gvfx/$bucket" >/dev/null
    mc --quiet ilm rule import "gvfx/$bucket" <"$rules" >/dev/null
  done
}
buckets /local/lifecycle.json @@BACKED_UP_BUCKETS@@
buckets /local/expiry.json @@EXPIRING_BUCKETS@@
mc --quiet mb --ignore-existing gvfx/@@MARKER_BUCKET@@
# Creates or updates a user, and attaches its policy.
user() { # POLICY KEY SECRET
  printf '%s\n%s\n' "$2" "$3" | mc --quiet admin user add gvfx >/dev/null
  mc --quiet admin policy create gvfx "$1" "/local/$1-policy.json" >/dev/null
  # mc fails if the policy is already attached, so check for that before reporting an error.
  said=$(mc --quiet admin policy attach gvfx "$1" --user "$2" 2>&1) && return 0
  case $(mc --quiet admin policy entities gvfx --user "$2") in *"$1"*) ;; *) echo "buckets: the policy $1 cannot be attached: $said" >&2; exit 1 ;; esac
}
user convex "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
user backup "$BACKUP_STORE_KEY_ID" "$BACKUP_STORE_SECRET"
