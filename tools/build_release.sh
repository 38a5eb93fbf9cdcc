#!/bin/sh
# Builds a released kvferry from the git history, keeps it in ~/.cache/kvferry/releases, and prints its path.
#
# Usage: tools/build_release.sh [VERSION]      The default is the latest release.
set -eu
cd "$(dirname "$0")/.."

case ${1:-0.5.0} in
  0.1.0) commit=84ed51b ;;
  0.2.0) commit=92d2034 ;;
  0.3.0) commit=dcbafb83 ;;
  0.4.0) commit=97724a04 ;;
  0.5.0) commit=073708d3 ;;
  *) echo "build_release: $1 is not a release; CHANGELOG.md lists them" >&2; exit 2 ;;
esac

folder=${XDG_CACHE_HOME:-$HOME/.cache}/kvferry/releases/$commit
if ! "$folder/kvferry" --version >/dev/null 2>&1; then
  if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "build_release: commit $commit is not here; use a clone with the whole history, or set KVFERRY_OLD_BINARY" >&2
    exit 1
  fi
  jobs=$(tools/jobs.sh 1500)
  mkdir -p "$folder/source"
  git archive "$commit" | tar -x -C "$folder/source"
  (cd -P "$folder/source" && cmake --preset release >/dev/null && cmake --build --preset release -j "$jobs") >&2
  mv "$folder/source/build/release/kvferry" "$folder/kvferry"
  rm -r "$folder/source"
fi
echo "$folder/kvferry"
