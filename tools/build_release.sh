#!/bin/sh
# Builds a released kvferry from the git history, keeps it in ~/.cache/kvferry/releases, and prints its path.
#
# Usage: tools/build_release.sh [VERSION]      The default is the latest release.
set -eu
cd "$(dirname "$0")/.."

commit=$(awk -v wanted="${1:-}" 'wanted == "" || $1 == wanted { commit = $2 } END { print commit }' tools/releases.txt)
[ -n "$commit" ] || { echo "build_release: $1 is not a release; tools/releases.txt lists them" >&2; exit 2; }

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
