# shellcheck shell=sh
# Sends the presigned S3 requests of doctor's bucket check. It runs on the backup node, followed by calls of `send`.

# send METHOD URL [CURL-OPTION...]: prints the method, the HTTP status, and the S3 error code or curl's error.
# Fails unless the status is 2xx. The URL reaches curl on standard input, where other users cannot see it.
send() {
  method=$1 url=$2
  shift 2
  response=$(printf 'url = "%s"\n' "$url" |
    curl -q --silent --show-error --globoff --max-time 15 --request "$method" \
      --write-out '\n%{http_code}\n' --config - "$@" 2>&1)
  status=$(printf '%s\n' "$response" | grep -x '[0-9][0-9][0-9]' | tail -n 1)
  printf '%s\t%s\t%s\n' "$method" "$status" \
    "$(printf '%s\n' "$response" | sed -n 's/.*<Code>\([A-Za-z]*\)<.*/\1/p; s/^curl: //p' | head -n 1)"
  case $status in 2??) ;; *) return 1 ;; esac
}
