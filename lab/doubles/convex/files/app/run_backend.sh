#!/bin/sh
# Starts the double, as the real image's entrypoint of the same name starts the backend, and passes on its arguments.
exec bun /convex/main.js "$@"
