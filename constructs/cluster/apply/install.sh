# shellcheck shell=sh
# Functions that install a pinned version of Nomad or Consul. The apply and first-boot scripts run them as root.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# program_version NAME: prints the installed version, or nothing if the program is not installed.
program_version() {
  "$programs/$1" version 2>/dev/null | sed -n '1s/.* v//p'
}

# program_ready NAME VERSION URL SHA256: downloads, verifies and unpacks a program, unless that version is installed.
program_ready() {
  [ "$(program_version "$1")" != "$2" ] || return 0
  archive=$cache/$1_$2.zip
  mkdir -p "$cache"
  if [ ! -f "$archive" ]; then
    say "downloads $1 $2"
    # Ten minutes allow for 200 MB on a slow connection. Three retries cover a transient proxy error.
    curl --fail --silent --show-error --location --retry 3 --connect-timeout 15 --max-time 600 --output "$archive.part" "$3" ||
      fail "$1 $2 could not be downloaded from $3; nothing was changed. Give the node internet access, or copy the archive to $archive on the node, and deploy again."
    mv -f "$archive.part" "$archive"
  fi
  sum=$(sha256sum "$archive" | cut -d ' ' -f 1)
  if [ "$sum" != "$4" ]; then
    rm -f "$archive"
    fail "the archive of $1 $2 has SHA-256 $sum instead of $4, so it is not the program that was pinned; \
it was deleted and nothing was changed. Compare versions.$1 in the environment file with the publisher's SHA256SUMS \
(from $3), and deploy again."
  fi
  command -v unzip >/dev/null 2>&1 || fail "unzip is missing, so $1 cannot be unpacked; nothing was changed. On the node: apt-get install -y unzip; then deploy again."
  unzip -q -o "$archive" "$1" -d "$work" || fail "the archive $archive has no program $1 in it; nothing was changed. Correct versions.$1.url in the environment file."
}

# program_place NAME: atomically installs the binary that program_ready unpacked, if any.
program_place() {
  [ -f "$work/$1" ] || return 0
  (umask 022 && mkdir -p "$programs")
  cp "$work/$1" "$programs/.$1.new"
  chmod 0755 "$programs/.$1.new"
  mv -f "$programs/.$1.new" "$programs/$1"
  rm -f "$work/$1"
  say "installed $1 $(program_version "$1")"
}
