#!/bin/bash
# Runs headscale for the lab's tailnet. headscale assigns addresses in join order, and reads changed ones only at
# startup.
# If a machine lacks its configured address, this script updates the database and restarts headscale, without
# disrupting the tailnet.
set -eu
# One line per machine: name, address and owner. The owner is a user name, tags, or "-" if the key is created elsewhere.
members=/etc/headscale/members
keys=/keys
database=/var/lib/headscale/db.sqlite

serve() {
  headscale serve &
  server=$!
  until headscale users list >/dev/null 2>&1; do kill -0 "$server"; sleep 0.1; done
}
end() { kill "$server"; wait "$server" || true; }
trap 'end; exit 0' TERM INT

user_id() { headscale users list --output json | jq -r --arg name "$1" '.[] | select(.name == $name) | .id'; }
# key NAME COMMAND...: saves the command's output as a key file, unless it exists. Atomic, because machines poll for it.
key() { file=$keys/$1; shift; [ -s "$file" ] || { "$@" >"$file.new"; mv "$file.new" "$file"; }; }

# Prints the node id and configured address of each machine that has a wrong address or is registered more than once.
# The newest registration of a name wins; `place` deletes the older ones.
misplaced() {
  wanted=$(awk '{ printf "%s(\x27%s\x27, \x27%s\x27)", (NR > 1 ? ", " : ""), $1, $2 }' "$members")
  sqlite3 -separator ' ' "$database" "
    WITH wanted(name, address) AS (VALUES $wanted)
    SELECT max(nodes.id), wanted.address FROM nodes JOIN wanted ON nodes.hostname = wanted.name
    GROUP BY wanted.name HAVING count(*) > 1 OR nodes.ipv4 <> wanted.address"
}
place() {
  misplaced | while read -r id address; do
    sqlite3 "$database" "
      DELETE FROM nodes WHERE id <> $id AND hostname = (SELECT hostname FROM nodes WHERE id = $id);
      UPDATE nodes SET ipv4 = '$address' WHERE id = $id;"
  done
}

serve
awk '$3 ~ /@/ { print $3 }' "$members" | sort -u | while read -r user; do
  [ -n "$(user_id "$user")" ] || headscale users create "$user" --email "$user" >/dev/null
done
# On the first start, install the policy that predates the platform. Foundation merges its own rules into it.
[ -e "$keys/api" ] || headscale policy set --file /etc/headscale/policy.json
while read -r name _ owner; do
  case $owner in
    -) ;;
    tag:*) key "$name" headscale preauthkeys create --reusable --expiration 3650d --tags "$owner" ;;
    *) key "$name" headscale preauthkeys create --reusable --expiration 3650d --user "$(user_id "$owner")" ;;
  esac
done <"$members"
key api headscale apikeys create --expiration 3650d

seen=$(mktemp)
queries=5
while kill -0 "$server" 2>/dev/null; do
  sleep 1
  # Query only after a write. The log is written before its commit is visible, so query a few times.
  [ "$seen" -nt "$database-wal" ] || { touch "$seen"; queries=5; }
  [ "$queries" -gt 0 ] || continue
  queries=$((queries - 1))
  [ -n "$(misplaced)" ] || continue
  # Machines start together, so wait briefly and fix all of them with one restart.
  sleep 1
  end
  place
  serve
done
exit 1
