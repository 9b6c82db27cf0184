#!/bin/sh
# A double of ssh: every node is this machine. The last argument is the remote command.
for command; do :; done
exec sh -c "$command"
