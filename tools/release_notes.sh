#!/bin/bash
# Prints the changelog's section for a release. A release's page is outside the tree, so in a workflow the links get the address of the tag's files.
#
# Usage: tools/release_notes.sh TAG      TAG is v and the version.
set -euo pipefail
cd "$(dirname "$0")/.."

tag=${1:?"usage: tools/release_notes.sh TAG"}
version=$(sed -n 's/^project(kvferry VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
notes=$(awk -v heading="## $version" '/^## / { is_inside = $0 == heading; next } is_inside' CHANGELOG.md)
if [ "$tag" != "v$version" ] || [ -z "$notes" ]; then
  echo "release_notes: the tag is $tag, but CMakeLists.txt has $version; the tag must be v$version, and CHANGELOG.md needs its section" >&2
  exit 1
fi

files=${GITHUB_REPOSITORY:+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$tag/}
sed -E -e 's|\]\(#|](CHANGELOG.md#|g' -e "s|\]\(([^):]+)\)|]($files\1)|g" <<<"$notes"
