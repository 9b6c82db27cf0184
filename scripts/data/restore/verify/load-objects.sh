# shellcheck shell=sh
# Starts MinIO on a new volume, runs load-buckets.sh against it, and stops it. Runs on a node, inside node-script.sh.
# shellcheck disable=SC2154 # node-script.sh sets $secrets
server=gvfx-restore-minio-$$
client=gvfx-restore-mc-$$
rm -rf @@VOLUME@@ @@READ_BACK_FOLDER@@
mkdir -p @@VOLUME@@ @@READ_BACK_FOLDER@@ @@SOURCE_FOLDER@@
chmod 0755 @@VOLUME@@

docker run --detach --name "$server" @@RUN_LABEL@@ --log-driver json-file --network none \
  --env-file "$secrets/env" --env MINIO_BROWSER=off --env MINIO_UPDATE=off --volume @@VOLUME@@:/data \
  --entrypoint /bin/sh @@SERVER_IMAGE@@ -c @@SERVER_COMMAND@@ >/dev/null

if ! output=$(docker run --rm --name "$client" @@RUN_LABEL@@ --log-driver json-file --network "container:$server" \
  --env-file "$secrets/env" --env BUCKETS=@@BUCKETS@@ --env MC_CONFIG_DIR=/tmp/mc \
  --volume @@SOURCE_FOLDER@@:/from:ro --volume @@READ_BACK_FOLDER@@:/back \
  --entrypoint /bin/sh @@CLIENT_IMAGE@@ -c @@CLIENT_SCRIPT@@ 2>&1); then
  fail "the objects could not be loaded into the object store: $(printf %s "$output" | tail -n 2 | tr '\n' ' '); the object store: $(docker logs --tail 2 "$server" 2>&1 | tr '\n' ' ')"
fi
printf '%s\n' "$output"

docker kill --signal TERM "$server" >/dev/null
docker wait "$server" >/dev/null
