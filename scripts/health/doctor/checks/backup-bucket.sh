# shellcheck shell=sh
# Sends the presigned S3 requests of doctor's bucket check. It runs on the backup node, followed by calls of `send`.

# send NAME URL [CURL-OPTION...]: prints the name, the HTTP status, the S3 error code or curl's error, and the version
# id. Fails unless the status is 2xx. The URL reaches curl on standard input, where other users cannot see it.
send() {
  name=$1 url=$2
  shift 2
  response=$(printf 'url = "%s"\n' "$url" |
    curl -q --silent --show-error --globoff --include --max-time 15 \
      --write-out '\n%{http_code}\n' --config - "$@" 2>&1 | tr -d '\r')
  status=$(printf '%s\n' "$response" | grep -x '[0-9][0-9][0-9]' | tail -n 1)
  printf '%s\t%s\t%s\t%s\n' "$name" "$status" \
    "$(printf '%s\n' "$response" | sed -n 's/.*<Code>\([A-Za-z]*\)<.*/\1/p; s/^curl: //p' | head -n 1)" \
    "$(printf '%s\n' "$response" | awk 'tolower($1) == "x-amz-version-id:" && $2 != "null" { print $2 }')"
  case $status in 2??) ;; *) return 1 ;; esac
}
