#!/bin/sh
# The prestart task of a service with a volume. It refuses a volume whose data is elsewhere, or lost.
#
# Changing anything but a comment line restarts those services at the next deploy.
set -eu
marker=$VOLUME/@@NOT_RESTORED_FILE@@
[ "$GVFX_INITIALIZE" != yes ] || rm -f "$marker"
[ -e "$marker" ] || exit 0
echo "the volume of $SERVICE on this node does not have its data: the data node or its disk has changed. \
Fix: gvfx data restore --volume $SERVICE. To start without that data, as root on this node: \
rm $FOLDER/@@NOT_RESTORED_FILE@@" >&2
exit 78
