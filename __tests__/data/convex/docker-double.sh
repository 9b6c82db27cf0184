#!/bin/sh
# A double of docker. A file in $CONTAINERS is a running container, and holds its environment. Programs that would run
# in a container run on this machine, against the test's Postgres and MinIO.
action=$1
for last; do :; done
case $action in
ps) case $* in *volume=*) echo postgres ;; *) ls "$CONTAINERS" ;; esac ;;
inspect) cat "$CONTAINERS/$last" ;;
kill) rm "$CONTAINERS/$last" ;;
wait) ;;
exec)
  while [ "$1" != psql ]; do shift; done
  exec "$@"
  ;;
run) exec sh -c "$(echo "$last" | sed "s|http://[^ ]*|$MINIO_URL|")" ;;
*) exit 1 ;;
esac
