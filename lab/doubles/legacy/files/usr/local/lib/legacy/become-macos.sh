#!/usr/bin/env bash
# become-macos.sh USER: makes the user's SSH sessions imitate macOS (see the README). Idempotent.
set -euo pipefail

home=/home/$1
system=/opt/macos/bin
link() { # DIRECTORY PROGRAM...
  local directory=$1 program
  shift
  mkdir -p "$directory"
  for program; do ln -sf "$(command -v "$program")" "$directory/$program"; done
}

link $system awk base64 basename bash cat chmod cp curl cut date df dirname env find grep head id kill ln ls lsof \
  mkdir mktemp mv nohup readlink rm sed seq sleep sort sync tail tee touch tr uniq wc xargs zsh
# A test may have installed the versions that macOS has.
for shell in sh bash; do ln -sf "$(command -v bash-3.2 || echo /bin/bash)" $system/$shell; done
ln -sf "$(command -v original-awk || command -v awk)" $system/awk
ln -sf /usr/local/lib/legacy/macos/* $system/
link /opt/homebrew/bin psql pg_dump pg_restore uv
link "$home/.bun/bin" bun

echo "SetEnv PATH=$system" >/etc/ssh/sshd_config.d/macos.conf
usermod --shell /usr/bin/zsh "$1"
echo 'printf "output of .zshenv, without a newline"' >"$home/.zshenv"
echo 'echo "output of .zprofile"; export PATH="/opt/homebrew/bin:$PATH"' >"$home/.zprofile"
echo 'echo "output of .zshrc"; export PATH="$HOME/.bun/bin:$PATH"; cd /' >"$home/.zshrc"
