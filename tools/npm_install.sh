#!/bin/sh
# Installs the npm packages of a folder at the versions and checksums of its lock file, unless they are installed already.
# Their scripts do not run.
#
# Usage: tools/npm_install.sh FOLDER
set -eu
cd "${1:?usage: tools/npm_install.sh FOLDER}"

stamp=node_modules/.installed
if ! cmp -s package-lock.json $stamp; then
  npm ci --engine-strict --ignore-scripts --no-audit --no-fund --loglevel=error
  cp package-lock.json $stamp
fi
