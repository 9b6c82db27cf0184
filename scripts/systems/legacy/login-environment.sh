# shellcheck shell=sh
# Runs on the legacy host. Defines load_login_environment, which exports the variables that the user has in a terminal.
# It starts an interactive login shell, because Homebrew's installer writes to .zprofile and Bun's to .zshrc, and falls
# back to a non-interactive one. Only variables are imported, so startup files may print, read input or change
# directory.
load_login_environment() {
  gvfx_exports=$(mktemp) || exit 1
  for gvfx_mode in '-l -i' -l; do
    # The mode is unquoted so that it splits into separate options.
    # shellcheck disable=SC2086
    GVFX_EXPORTS=$gvfx_exports "${SHELL:-/bin/sh}" $gvfx_mode \
      -c '/bin/sh -c "unset PWD OLDPWD SHELLOPTS GVFX_EXPORTS; export -p" >"$GVFX_EXPORTS"' \
      </dev/null >/dev/null 2>&1 &
    gvfx_shell=$!
    # Kill the shell after the timeout: a startup file that waits for a terminal would hang forever.
    (
      n=0
      while kill -0 "$gvfx_shell"; do
        n=$((n + 1))
        # The placeholder is replaced with a number.
        # shellcheck disable=SC2170
        [ "$n" -le @@TIMEOUT_SECONDS@@ ] || kill -KILL "$gvfx_shell"
        sleep 1
      done
    ) </dev/null >/dev/null 2>&1 &
    wait "$gvfx_shell" 2>/dev/null
    [ ! -s "$gvfx_exports" ] || break
  done
  gvfx_exported=$(cat "$gvfx_exports"; rm -f "$gvfx_exports")
  [ -n "$gvfx_exported" ] || {
    echo "the login shell ${SHELL:-/bin/sh} of the legacy host ran no command, so its PATH is unknown. Fix: \
make this work there without a terminal: ${SHELL:-/bin/sh} -l -c env" >&2
    exit 1
  }
  eval "$gvfx_exported"
}
