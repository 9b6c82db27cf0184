# shellcheck shell=sh
# Part of the apply script, run on a node as root: unpacks the bundle, and compares and installs its files.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

unpack() {
  into=/dev/null
  : >"$work/index"
  while IFS= read -r line; do
    case $line in
      '@@file '*)
        into=$work/file.$(($(wc -l <"$work/index") + 1))
        : >"$into"
        printf '%s %s\n' "$into" "$line" >>"$work/index"
        ;;
      *) printf '%s\n' "$line" >>"$into" ;;
    esac
  done <"$bundle"
  [ -s "$work/index" ] || fail "the bundle is empty, so nothing was changed; deploy again."
}

# add UNIT MODE GROUP PATH: stages a file that is generated on the node, from standard input.
add() {
  into=$work/file.$(($(wc -l <"$work/index") + 1))
  cat >"$into"
  printf '%s @@file %s %s %s %s\n' "$into" "$1" "$2" "$3" "$4" >>"$work/index"
}

# files_of UNIT: prints the unit's lines of the index.
files_of() {
  grep " @@file $1 " "$work/index"
}

# staged PATH: prints the temporary file that contains the new content of PATH.
staged() {
  while read -r file _ _ _ _ path; do
    [ "$path" != "$1" ] || printf '%s\n' "$file"
  done <"$work/index"
}

# fingerprint UNIT VERSION: prints a hash of the unit's version and staged files.
fingerprint() {
  {
    printf '%s\n' "$2"
    files_of "$1" | while read -r file _ _ rights group path; do
      printf '%s %s %s\n' "$rights" "$group" "$path"
      cat "$file"
    done
  } | sha256sum | cut -d ' ' -f 1
}

# out_of_date UNIT VERSION: succeeds if the unit is not running, a file differs, or the unit was not restarted after
# a file changed (an earlier run may have been interrupted).
out_of_date() {
  systemctl is-active --quiet "$1" || return 0
  [ "$(cat "$state/$1" 2>/dev/null)" = "$(fingerprint "$1" "$2")" ] || return 0
  files_of "$1" | while read -r file _ _ _ _ path; do
    cmp -s "$file" "$path" || exit 1
  done || return 0
  return 1
}

# write_files UNIT: installs the unit's changed files atomically, and sets the owner and mode of all.
write_files() {
  files_of "$1" | while read -r file _ _ rights group path; do
    (umask 022 && mkdir -p "$(dirname "$path")")
    if ! cmp -s "$file" "$path"; then
      cp "$file" "$path.new"
      chown "root:$group" "$path.new"
      chmod "$rights" "$path.new"
      mv -f "$path.new" "$path"
      say "wrote $path"
    fi
    chown "root:$group" "$path"
    chmod "$rights" "$path"
  done
}

# remember UNIT VERSION: records the fingerprint with which the unit was started.
remember() {
  mkdir -p "$state"
  fingerprint "$1" "$2" >"$state/$1.new"
  mv -f "$state/$1.new" "$state/$1"
}

# apply_unit UNIT FAILURE: installs and restarts one of the platform's own systemd units, unless it is up to date.
apply_unit() {
  out_of_date "$1" 1 || return 0
  write_files "$1"
  systemctl daemon-reload
  systemctl enable --quiet "$1"
  systemctl restart "$1" || fail "$2. On this node: journalctl -u $1 -n 50. Then deploy foundation again"
  remember "$1" 1
}
