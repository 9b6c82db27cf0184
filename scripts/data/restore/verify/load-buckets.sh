# shellcheck shell=sh
# Uploads each bucket from /from to MinIO, and downloads it again to /back. Runs in the MinIO client's container.
set -eu
tries=0
# The credentials reach mc on standard input, to keep them out of its command line.
until printf '%s\n%s\n' "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD" | mc --quiet alias set gvfx http://127.0.0.1:9000 --api S3v4 >/dev/null 2>&1; do
  tries=$((tries + 1))
  # shellcheck disable=SC2170 # the placeholder is a number
  [ "$tries" -lt @@MAX_TRIES@@ ] || { echo "the object store did not accept the root credentials within @@START_TIMEOUT_SECONDS@@ s" >&2; exit 1; }
  sleep 0.2
done
for bucket in $BUCKETS; do
  mc --quiet mb --ignore-existing "gvfx/$bucket" >/dev/null
  if [ -d "/from/$bucket" ]; then mc --quiet mirror --overwrite "/from/$bucket" "gvfx/$bucket" >/dev/null; fi
  mkdir -p "/back/$bucket"
  mc --quiet mirror --overwrite "gvfx/$bucket" "/back/$bucket" >/dev/null
  echo "loaded $bucket"
done
