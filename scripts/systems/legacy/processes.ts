/**
 * Inspection of processes in shell, for Linux and macOS. Both list them with ps. For the details macOS has `ps -E` and
 * lsof. Linux has /proc, which needs no package and, unlike lsof, shows the connections of a container.
 */
import { FUNCTIONS } from "./shell";

/** `ps -E` appends the variables to the arguments, divided by spaces: a value ends where the next NAME= begins. */
const BSD = `environment_of() {
  arguments=$(ps -ww -o args= -p "$1") && both=$(ps -E -ww -o args= -p "$1") || return 1
  case "$both" in "$arguments "?*) ;; *) return 1 ;; esac
  printf '%s\\n' "\${both#"$arguments "}" | sed 's/ \\([A-Za-z_][A-Za-z0-9_.%-]*=\\)/\\
\\1/g'
}
directory_of() { lsof -w -a -p "$1" -d cwd -Fn | sed -n 's|^n/|/|p' | grep -v '(readlink: '; }
peers_of() {
  # lsof ends with 1 both when it fails and when it finds nothing, so first see that it can read this process.
  directory_of "$1" >/dev/null || return 1
  lsof -w -n -P -a -p "$1" -iTCP -sTCP:ESTABLISHED -Fn | sed -n 's/^n.*->\\[\\{0,1\\}\\(::ffff:\\)\\{0,1\\}\\([^]]*\\)\\]\\{0,1\\}:[0-9]*$/\\2/p'
}
addresses_of() { dscacheutil -q host -a name "$1" | awk '$1 ~ /^ip(v6)?_address:$/ { print $2 }'; }
in_container() { return 1; }`;

/** A socket's peer is hexadecimal and little-endian. Of IPv6 only the last four bytes count: an IPv4 address that is mapped. */
const LINUX = `environment_of() { tr '\\0' '\\n' <"/proc/$1/environ" | grep -a =; }
directory_of() { readlink "/proc/$1/cwd"; }
peers_of() {
  directory_of "$1" >/dev/null && [ -r "/proc/$1/net/tcp" ] || return 1
  inodes=$(ls -l "/proc/$1/fd" | sed -n 's/.*socket:\\[\\([0-9]*\\)\\]$/\\1/p' | tr '\\n' ' ')
  cat "/proc/$1/net/tcp" "/proc/$1/net/tcp6" | awk -v inodes=" $inodes" '
    function digit(at) { return index("0123456789ABCDEF", substr(ip, at, 1)) - 1 }
    function byte(at) { return 16 * digit(at) + digit(at + 1) }
    $4 == "01" && index(inodes, " " $10 " ") { ip = substr($3, length($3) - 12, 8); print byte(7) "." byte(5) "." byte(3) "." byte(1) }'
}
addresses_of() { getent ahostsv4 "$1" | awk '{ print $1 }'; }
in_container() { grep -q '^NSpid:.*[0-9][[:space:]][0-9]' "/proc/$1/status"; }`;

/**
 * Shell functions that inspect processes. These take a PID, and fail if the process cannot be inspected:
 * `environment_of` (one NAME=value per line), `directory_of` (the working directory), `peers_of` (the remote address of
 * each established TCP connection) and `in_container`. Also defines `addresses_of HOST`, `list_parents` (prints
 * "process PID PARENT") and `matching TEXT` (prints "PID ARGUMENTS").
 */
export const PROCESS_FUNCTIONS = `${FUNCTIONS}
# lsof is in /usr/sbin. BSD's sed and tr refuse bytes that are not valid in the locale.
export PATH="$PATH:/usr/sbin:/sbin" LC_ALL=C
if [ "$(uname -s)" = Linux ]; then
${LINUX}
else
${BSD}
fi
list_parents() { ps -A -o pid= -o ppid= | awk '{ print "process", $1, $2 }'; }
matching() {
  ps -A -ww -o pid= -o stat= -o args= | while read -r pid stat args; do
    case "$stat" in Z*) continue ;; esac
    case "$args" in *"$1"*) printf '%s %s\\n' "$pid" "$args" ;; esac
  done
}`;

/** The parent of each process, by PID. */
export type Parents = ReadonlyMap<number, number>;

/**
 * Parses the output of `list_parents`.
 * @param words each output line, split into words
 * @throws Error when the list is empty, or lacks other users' processes
 */
export function parseParents(words: readonly (readonly string[])[], machine: string): Parents {
  const parents = new Map(
    words.filter(([kind]) => kind === "process").map(([, pid, parent]) => [Number(pid), Number(parent)]),
  );
  if (!parents.has(1))
    throw new Error(
      `${machine} lists ${parents.size === 0 ? "no processes" : "only some of its processes"}, so a running worker would go unnoticed. ` +
        "Fix: make `ps -A` show every process to the SSH user",
    );
  return parents;
}

/** Whether `pid` is `from` or one of its descendants. */
export function isDescendant(pid: number, from: number | undefined, parents: Parents): boolean {
  for (let at: number | undefined = pid; at !== undefined && at > 0; at = parents.get(at)) if (at === from) return true;
  return false;
}

/**
 * Returns a command that an operator can run to find a process on Linux or macOS. Avoids pgrep, whose options differ
 * between them.
 */
export const findProcessCommand = (program: string): string =>
  `ps -A -ww -o pid,args | grep "[${program[0]}]${program.slice(1)}"`;
