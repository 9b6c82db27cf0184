# shellcheck shell=sh
# Part of the apply script of an app node whose environment has services with a volume.
# Terraform interpolates the apply script, so none of its parts may put braces around a variable name.

# Any user may write to a volume, because the image's user is unknown. Their parent keeps the node's other users out.
# A new volume may start empty only beside the live database. On any other disk its data is elsewhere, or lost.
create_service_volumes() {
  mkdir -p @@PARENT@@ && chmod 0700 @@PARENT@@ || return
  # shellcheck disable=SC2043 # The placeholder expands to a list.
  for volume in @@FOLDERS@@; do
    [ ! -d "$volume" ] || continue
    mkdir -p "$volume.new" && chmod 0777 "$volume.new" || return
    [ -s @@POSTGRES_VOLUME@@/pgdata/PG_VERSION ] || touch "$volume.new/@@NOT_RESTORED_FILE@@" || return
    mv "$volume.new" "$volume" || return
  done
}

# The main sequence calls this in a pipeline, where only a signal can end the script.
volumes() {
  create_service_volumes || { (fail "the services' volumes cannot be created, so Nomad was not touched") || kill $$; }
  platform_volumes
}
