# shellcheck shell=sh
# Functions that list and rewrite the settings in a Nomad configuration file (HCL or JSON). They run on a node.

# parse_config FILE MODE RULES: prints each setting (MODE list), or the file with RULES applied (MODE rewrite).
parse_config() {
  mode=$2 rules=$3 awk '
    function scan(  rest, size, marker) {
      while (1) {
        rest = substr(text, position)
        if (match(rest, /^([ \t\r\n,]|\357\273\277|(#|\/\/)[^\n]*)+/)) position += RLENGTH
        else if (rest ~ /^\/\*/) position += (size = index(substr(rest, 3), "*/")) ? size + 3 : length(rest)
        else break
      }
      size = 1
      if (match(rest, /^<<-?[A-Za-z0-9_]+/)) {
        marker = substr(rest, 1, RLENGTH)
        sub(/^<<-?/, "", marker)
        size = match(rest, "\n[ \t]*" marker "\r?\n") ? RSTART + RLENGTH - 2 : length(rest)
      } else if (match(rest, /^("([$][{][^}\n]*[}]|[^"\\]|\\.)*"|[A-Za-z0-9_.+-]+)/)) size = RLENGTH
      start = position
      position += size
      token = substr(rest, 1, size)
    }
    function unquote(word) { gsub(/^"|"$/, "", word); gsub(/[\t\r\n]/, " ", word); return word }
    function read_block(parent,  path) {
      for (scan(); token != "" && token != "}"; scan()) {
        key = start
        for (path = parent; token != "" && token !~ /^[=:{]$/; scan()) path = (path == "" ? "" : path ".") tolower(unquote(token))
        if (token != "{") scan()
        read_value(path)
      }
    }
    function read_value(path,  from, items, nested) {
      from = start
      if (token == "{") read_block(path)
      else if (token != "[") found(path, unquote(token), from)
      else {
        for (scan(); token != "" && token != "]"; scan())
          if (token == "{" || token == "[") { nested = 1; read_value(path) } else items = items "," unquote(token)
        if (!nested) found(path, "[" substr(items, 2) "]", from)
      }
    }
    function found(path, value, from,  i) {
      if (ENVIRON["mode"] == "list") print path "\t" value
      else for (i = 1; i < words; i += 2) if ((path "=" value) ~ rule[i]) {
        if (rule[i + 1] == "remove") remove_setting()
        else output = output substr(text, copied, from - copied) rule[i + 1]
        copied = position
        return
      }
    }
    function remove_setting() {
      output = output substr(text, copied, key - copied)
      if (match(substr(text, position), /^[ \t\r\n]*,/)) position += RLENGTH
      else if (match(output, /,[ \t\r\n]*$/)) output = substr(output, 1, RSTART - 1) substr(output, RSTART + 1)
    }
    { text = text $0 "\n" }
    END {
      words = split(ENVIRON["rules"], rule, /[ \n]/)
      position = copied = 1
      read_block("")
      if (ENVIRON["mode"] != "list") printf "%s%s", output, substr(text, copied)
    }' <"$1"
}

list_config() { parse_config "$1" list ''; }
rewrite_config() { parse_config "$1" rewrite "$2"; }
