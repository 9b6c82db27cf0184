#!/bin/sh
# Copies HAProxy, its libraries and their loader to the allocation's directory, so that it runs in any Linux image.
set -eu
# A restart of all tasks repeats this one, possibly while another task reads the files.
[ ! -d @@FOLDER@@ ] || exit 0
folder=@@FOLDER@@.new
haproxy=$(command -v haproxy)
rm -rf "$folder"
mkdir "$folder"
cp "$haproxy" "$folder/haproxy"
for library in $(ldd "$haproxy" | grep -o '/[^ ]*'); do
  case $library in
    */ld-*) cp "$library" "$folder/loader" ;;
    *) cp "$library" "$folder/" ;;
  esac
  # glibc loads libgcc_s at run time, so ldd does not list it.
  if [ -f "${library%/*}/libgcc_s.so.1" ]; then cp "${library%/*}/libgcc_s.so.1" "$folder/"; fi
done
# Nomad does not repeat this task after a power loss.
sync "$folder"/* "$folder"
mv "$folder" @@FOLDER@@
sync "${folder%/*}"
