#!/bin/sh
# Wraps a tool on the quick tests' PATH, through a symlink in bin/, and refuses options that macOS lacks.
tool=${0##*/}
case "$tool $* " in
  "stat -c"* | "stat --"* | "date "*%N* | "date "*"-d "* | "date --"* | "find "*" -printf "* | "mv -T"* | "du -"*b" "*) ;;
  "stat "* | "date "* | "find "* | "mv "* | "du "*)
    for real in "/usr/bin/$tool" "/bin/$tool"; do [ ! -x "$real" ] || exec "$real" "$@"; done
    ;;
esac
echo "$tool $*: macOS does not have this, and npm test must run there. Fix: use a portable form, or move the test to a *.programs.test.ts" >&2
exit 127
