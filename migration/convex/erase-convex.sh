# shellcheck shell=sh
# Drops all of Convex's tables, which returns their disk space at once. Nomad restarts Convex, which creates them again.
# Runs on the data node, inside node-script.sh. The drop is one transaction, so the script can be repeated.
# shellcheck disable=SC2154 # The lookup of Postgres sets container.

# task_containers JOB TASK: prints the running containers of a task in the platform's namespace.
task_containers() {
  for id in $(docker ps --quiet); do
    matches=$(docker inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$id" 2>/dev/null |
      grep -cxF -e NOMAD_NAMESPACE=@@NAMESPACE@@ -e "NOMAD_JOB_NAME=$1" -e "NOMAD_TASK_NAME=$2") || true
    [ "$matches" != 3 ] || echo "$id"
  done
}

# Convex handles only SIGINT.
stop_convex() {
  for id in $(task_containers @@CONVEX_JOB@@ convex); do
    docker kill --signal INT "$id" >/dev/null 2>&1 || true
    timeout 30 docker wait "$id" >/dev/null 2>&1 || docker kill "$id" >/dev/null 2>&1 || true
  done
}

@@FIND_POSTGRES@@
[ -n "$(task_containers @@CONVEX_JOB@@ convex)" ] || fail "no container of @@CONVEX_JOB@@ runs on this node; nothing was changed"
# Finish even if the connection is lost: Convex must not keep running without its tables.
trap '' HUP PIPE
stop_convex
docker exec "$container" psql -U postgres -d @@DATABASE@@ -XAtq -v ON_ERROR_STOP=1 \
  -c "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = current_database() AND usename = '@@ROLE@@'" \
  -c "SET lock_timeout = '60s'" -c "SET client_min_messages = warning" -c "DROP OWNED BY @@ROLE@@ CASCADE" >/dev/null
# Nomad may have restarted Convex before the drop.
stop_convex

# No row refers to the stored files any more. The bucket is versioned, so they expire after objectRetention.
delete_files() {
  store=$(task_containers @@OBJECTSTORE_JOB@@ @@OBJECTSTORE_TASK@@)
  variables=$(docker inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$store") || return
  for name in MINIO_ROOT_USER MINIO_ROOT_PASSWORD; do printf '%s\n' "$variables" | sed -n "s/^$name=//p"; done |
    docker run --rm --interactive --network "container:$store" --env MC_CONFIG_DIR=/tmp/mc --entrypoint /bin/sh @@CLIENT_IMAGE@@ \
      -c 'mc --quiet alias set gvfx http://127.0.0.1:@@OBJECTSTORE_PORT@@ && mc --quiet rm --recursive --force gvfx/@@FILES_BUCKET@@'
}
if said=$(delete_files 2>&1); then echo "files=deleted"; else echo "files=$(printf '%s\n' "$said" | tail -n 1)"; fi
