#!/bin/sh
# Installs glibc 2.28 from conda-forge into build/glibc-2.28, where a system test runs the tarball's program on it.
#
# If it cannot be installed, this prints the reason and still succeeds, because the test is then skipped.
set -u
cd "$(dirname "$0")/.." || exit 1

folder=build/glibc-2.28
if [ "$(uname -m)" != x86_64 ] || [ -e $folder/x86_64-conda-linux-gnu/sysroot/lib64/libc-2.28.so ]; then
  exit 0
elif ! command -v micromamba >/dev/null 2>&1; then
  echo "No test runs on glibc 2.28, because micromamba is not on the PATH."
elif ! micromamba create --yes --quiet --no-rc --override-channels -c conda-forge -p "$PWD/$folder" sysroot_linux-64=2.28 >/dev/null; then
  rm -rf $folder
  echo "No test runs on glibc 2.28, because micromamba could not install it."
fi
