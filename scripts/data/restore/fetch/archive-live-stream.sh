# shellcheck shell=sh
# Writes a backup stream's live folder as a tar archive. Runs on the node that has the folder, inside node-script.sh.
work=$(mktemp -d /dev/shm/gvfx-stream.XXXXXX)
check_base() { [ "$(cat @@BASE_FILE@@ 2>/dev/null)" = @@BASE_ID@@ ] || fail @@REPLACED_MESSAGE@@; }
check_base
# shellcheck disable=SC2164 # node-script.sh sets -e
cd @@LIVE_FOLDER@@
cp @@IDENTITY_FILE@@ "$work"
# The receiver replaces the mark every second, and GNU cp refuses a file that is replaced while it opens it.
cat @@MARK_FILE@@ >"$work"/@@MARK_FILE@@
# Copy the open segment, because the receiver may rename it before tar reads it. If it just did, it is listed below.
mkdir "$work"/@@WAL_FOLDER@@
for partial in @@WAL_FOLDER@@/*.partial; do
  cat "$partial" 2>/dev/null >"$work/$partial" && continue
  [ ! -e "$partial" ] || fail "the stream could not be read: $partial cannot be copied to $work"
  rm -f "$work/$partial"
done
{
  find @@WAL_FOLDER@@ -type f ! -name '*.partial'
  [ ! -d @@OBJECTS_FOLDER@@ ] || find @@OBJECTS_FOLDER@@ -type f -name '*.json' | while read -r description; do
    echo "$description"
    # The verification reports missing content.
    [ ! -e "${description%.json}" ] || echo "${description%.json}"
  done
} >"$work/files"

# tar exits with 1 if a backup run linked a file while it was read, which is harmless.
pack() {
  tar -c -f - -T "$work/files" -C "$work" @@WAL_FOLDER@@ @@IDENTITY_FILE@@ @@MARK_FILE@@ 2>"$work/log" ||
    [ $? = 1 ] || : >"$work/failed"
}
pack @@PIPE_TO_UNPACK@@
check_base
[ ! -e "$work/failed" ] || fail "the stream could not be read: $(head -n 2 "$work/log" | tr '\n' ' ')"
