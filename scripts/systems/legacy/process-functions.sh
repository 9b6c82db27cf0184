# shellcheck shell=sh
# Functions that inspect processes on the legacy host; PROCESS_INSPECTION_SHELL_FUNCTIONS in processes.ts documents them.
# Linux and macOS both list processes with ps. For details, macOS uses `ps -E` and lsof. Linux uses /proc, which needs
# no package and, unlike lsof, shows a container's connections.
#
# Add /usr/sbin for lsof. Use the C locale, because BSD's sed and tr reject bytes that are invalid in the locale.
export PATH="$PATH:/usr/sbin:/sbin" LC_ALL=C
if [ "$(uname -s)" = Linux ]; then
  environment_of() { tr '\0' '\n' <"/proc/$1/environ" | grep -a =; }
  directory_of() { readlink "/proc/$1/cwd"; }
  peers_of() {
    directory_of "$1" >/dev/null && [ -r "/proc/$1/net/tcp" ] || return 1
    # Only the socket:[inode] link targets are parsed, not file names.
    # shellcheck disable=SC2012
    inodes=$(ls -l "/proc/$1/fd" | sed -n 's/.*socket:\[\([0-9]*\)\]$/\1/p' | tr '\n' ' ')
    # Remote addresses are little-endian hexadecimal. For IPv6, use the last four bytes: an IPv4-mapped address.
    cat "/proc/$1/net/tcp" "/proc/$1/net/tcp6" | awk -v inodes=" $inodes" '
      function digit(at) { return index("0123456789ABCDEF", substr(ip, at, 1)) - 1 }
      function byte(at) { return 16 * digit(at) + digit(at + 1) }
      $4 == "01" && index(inodes, " " $10 " ") { ip = substr($3, length($3) - 12, 8); print byte(7) "." byte(5) "." byte(3) "." byte(1) }'
  }
  addresses_of() { getent ahostsv4 "$1" | awk '{ print $1 }'; }
  in_container() { grep -q '^NSpid:.*[0-9][[:space:]][0-9]' "/proc/$1/status"; }
else
  # `ps -E` appends the variables to the arguments, separated by spaces, so a value ends where the next NAME= begins.
  environment_of() {
    arguments=$(ps -ww -o args= -p "$1") && both=$(ps -E -ww -o args= -p "$1") || return 1
    case "$both" in "$arguments "?*) ;; *) return 1 ;; esac
    printf '%s\n' "${both#"$arguments "}" | sed 's/ \([A-Za-z_][A-Za-z0-9_.%-]*=\)/\
\1/g'
  }
  directory_of() { lsof -w -a -p "$1" -d cwd -Fn | sed -n 's|^n/|/|p' | grep -v '(readlink: '; }
  peers_of() {
    # lsof exits with 1 both when it fails and when it finds nothing, so first check that it can read the process.
    directory_of "$1" >/dev/null || return 1
    lsof -w -n -P -a -p "$1" -iTCP -sTCP:ESTABLISHED -Fn |
      sed -n 's/^n.*->\[\{0,1\}\(::ffff:\)\{0,1\}\([^]]*\)\]\{0,1\}:[0-9]*$/\2/p'
  }
  addresses_of() { dscacheutil -q host -a name "$1" | awk '$1 ~ /^ip(v6)?_address:$/ { print $2 }'; }
  in_container() { return 1; }
fi
list_parents() { ps -A -o pid= -o ppid= | awk '{ print "process", $1, $2 }'; }
matching() {
  ps -A -ww -o pid= -o stat= -o args= | while read -r pid stat args; do
    case "$stat" in Z*) continue ;; esac
    case "$args" in *"$1"*) printf '%s %s\n' "$pid" "$args" ;; esac
  done
}
