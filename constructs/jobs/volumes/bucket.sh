#!/bin/sh
# The volume backup's prestart task, which runs in the MinIO client image. It creates the staging bucket, and opens it to
# the backup's key. Doing so in every run spares the object store a restart, and repairs both after a restore.
set -eu
printf '%s\n%s\n' "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" | mc --quiet alias set gvfx "$MINIO_URL" >/dev/null
mc --quiet mb --ignore-existing gvfx/@@BUCKET@@
mc --quiet admin policy create gvfx @@BUCKET@@ "$NOMAD_TASK_DIR/policy.json" >/dev/null
# mc may fail if the policy is already attached.
said=$(mc --quiet admin policy attach gvfx @@BUCKET@@ --user "$BACKUP_STORE_KEY_ID" 2>&1) && exit 0
case $(mc --quiet admin policy entities gvfx --user "$BACKUP_STORE_KEY_ID") in
  *@@BUCKET@@*) ;;
  *) echo "bucket: the policy cannot be attached: $said" >&2; exit 1 ;;
esac
