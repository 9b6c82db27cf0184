#!/bin/sh
# Prints an admin key for this instance, like the real image's script of the same name.
exec bun /convex/generate-admin-key.js
