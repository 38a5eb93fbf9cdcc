#!/bin/sh
# Installs Redis 6.2 and 8.8 and Valkey 9.1 from conda-forge into build/servers, where ./test finds them. Debian has only Redis 7.0.
# Helm, etcd, and Kubernetes' API server and controller manager go there too.
#
# A server that is already there or on the PATH is left alone. If one cannot be installed, this prints the reason and still
# succeeds, because the tests then only leave out that server.
set -u
cd "$(dirname "$0")/.." || exit 1

# install NAME PACKAGE VERSION
install() {
  folder=build/servers/$1
  [ ! -x "$folder/bin/$2" ] || return 0
  if /usr/bin/python3 -B tests/support/redis_programs.py "$1" >/dev/null; then
    return 0
  elif ! command -v micromamba >/dev/null 2>&1; then
    echo "No test runs against $2 $3, because neither it nor micromamba is on the PATH."
  elif ! micromamba create --yes --quiet --no-rc --override-channels -c conda-forge -p "$PWD/$folder" "$2=$3" >/dev/null; then
    rm -rf "$folder"
    echo "No test runs against $2 $3, because micromamba could not install it."
  fi
}

# The test of the Helm chart needs these three packages.
install_chart_tools() {
  [ ! -x build/servers/kubernetes/bin/kube-apiserver ] || return 0
  if ! micromamba create --yes --quiet --no-rc --override-channels -c conda-forge -p "$PWD/build/servers/kubernetes" \
    kubernetes-helm kubernetes-server etcd >/dev/null 2>&1; then
    rm -rf build/servers/kubernetes
    echo "No test runs the Helm chart, because micromamba is missing or could not install Helm, etcd and Kubernetes' servers."
  fi
}

install_chart_tools
install redis6 redis-server 6.2
install redis8 redis-server 8.8
install valkey9 valkey-server 9.1
