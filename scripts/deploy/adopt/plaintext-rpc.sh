# shellcheck shell=sh
# Prints whether the Nomad server at $address:$port answers RPC without TLS, and the other ends of its connections.
# shellcheck disable=SC2154 # The caller sets the variables.
set -eu
# Nomad's protocol byte, a Status.Ping in MessagePack, and an invalid byte, after which the server disconnects.
status=0
reply=$(printf '\001\202\255ServiceMethod\253Status.Ping\243Seq\001\200\301' |
  curl --silent --max-time 5 --noproxy '*' "telnet://$address:$port") || status=$?
case "$status $reply" in
  *Status.Ping*) echo "rpc plaintext" ;;
  # The server closed or reset the connection without an answer.
  "0 " | "55 " | "56 ") echo "rpc tls" ;;
  *) echo "rpc unknown" ;;
esac
if connections=$(ss -Htn state established "sport = :$port"); then
  printf '%s\n' "$connections" | awk 'NF { sub(/:[0-9]+$/, "", $NF); print "peer", $NF }'
else
  echo "peer (ss failed)"
fi
