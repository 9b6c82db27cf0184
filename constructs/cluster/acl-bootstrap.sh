# shellcheck shell=sh
# Bootstraps Nomad's ACLs with a given management token. Terraform runs it on the operator's machine.
# Environment: ADDRESS, CA_CERT, SECRET (the token), PATIENCE (seconds to retry).

set -eu
umask 077
command -v curl >/dev/null 2>&1 || { echo 'curl is missing on this machine, so the ACLs of Nomad were not turned on; install curl and deploy again.'; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
printf '%s\n' "$CA_CERT" >"$work/ca.pem"

# status PATH: prints the HTTP status of a request, or nothing without a response. Reads curl options from stdin.
status() {
  curl --silent --noproxy '*' --max-time 10 --cacert "$work/ca.pem" --output /dev/null --dump-header - --config - "$ADDRESS$1" 2>/dev/null |
    sed -n 's/^HTTP[^ ]* \([0-9][0-9][0-9]\).*/\1/p' | tail -n 1
}
# Succeeds if the cluster accepts $SECRET as a token.
known() {
  [ "$(printf 'header = "X-Nomad-Token: %s"\n' "$SECRET" | status /v1/acl/token/self)" = 200 ]
}
bootstrap() {
  printf 'request = "POST"\nheader = "Content-Type: application/json"\ndata = "{\\"BootstrapSecret\\":\\"%s\\"}"\n' "$SECRET" | status /v1/acl/bootstrap
}

deadline=$(($(date +%s) + PATIENCE))
pause=1
while :; do
  answer=$(bootstrap || true)
  case $answer in
    200) if known; then exit 0; fi ;;
    400)
      if known; then exit 0; fi
      echo "Nomad's ACLs were turned on before, with a secret other than the one in this state, so nothing here may configure the cluster."
      echo 'If the state was lost or restored, put the old one back. Otherwise ask a holder of a management token to give the cluster this secret, or:'
      echo '  1. On the leader (nomad server members), as root, write the reset index that "nomad acl bootstrap" names in its error into <data_dir>/server/acl-bootstrap-reset'
      echo '  2. Deploy foundation again'
      exit 1
      ;;
  esac
  if [ "$(date +%s)" -ge "$deadline" ]; then
    if [ -z "$answer" ]; then answer='none'; fi
    echo "Nomad's ACLs were not turned on: for $PATIENCE s the last response from $ADDRESS was $answer (none: no connection, or a certificate from another CA; 500: no leader)."
    echo 'Check that this machine can reach the address (the tailnet is up, a proxy is not in the way) and that two of the three servers run: journalctl -u nomad -n 50. Then deploy foundation again'
    exit 1
  fi
  sleep "$pause"
  if [ "$pause" -lt 8 ]; then pause=$((pause * 2)); fi
done
