#!/bin/sh
# Names the packages that a build lacks on a system without apt, and changes nothing. It fails if a required one is missing.
set -u

has() { command -v "$1" >/dev/null 2>&1; }
has_module() { pkg-config --exists "$1" 2>/dev/null; }
has_lua() { has_module lua5.4 || has_module lua-5.4 || has_module lua54 || has_module 'lua >= 5.4 lua < 5.5'; }
has_header() { echo "#include <$1>" | ${CXX:-c++} -E -x c++ - >/dev/null 2>&1; }

fedora='' arch='' alpine=''
lacks() { fedora="$fedora $1" arch="$arch $2" alpine="$alpine $3"; }
report() {
  printf '%s\n' "$1" "  Fedora:  dnf install$fedora" "  Arch:    pacman -S --needed$arch" "  Alpine:  apk add$alpine" >&2
  fedora='' arch='' alpine=''
}

has_header version || lacks gcc-c++ gcc g++
has_header linux/types.h || lacks kernel-headers linux-api-headers linux-headers
has cmake || lacks cmake cmake cmake
has ninja || lacks ninja-build ninja samurai
has pkg-config || lacks pkgconf-pkg-config pkgconf pkgconf
has_module libssl || lacks openssl-devel openssl openssl-dev
has_module libxxhash || lacks xxhash-devel xxhash xxhash-dev
has_module libmd || lacks libmd-devel libmd libmd-dev
has_module yaml-0.1 || lacks libyaml-devel libyaml yaml-dev
has_module libcares || lacks c-ares-devel c-ares c-ares-dev
has_module fmt || lacks fmt-devel fmt fmt-dev
has_module nlohmann_json || has_header nlohmann/json_fwd.hpp || lacks json-devel nlohmann-json nlohmann-json
has_header utf8cpp/utf8/unchecked.h || has_header utf8/unchecked.h || lacks utf8cpp-devel utf8cpp utfcpp
has_lua || lacks lua-devel lua54 lua5.4-dev
status=0
if [ -n "$fedora" ]; then
  report "kvferry cannot be built yet. Install these packages as root (Lua must be 5.4), and try again:"
  status=1
fi

has_module rocksdb || lacks rocksdb-devel rocksdb rocksdb-dev
has_module liburing || lacks liburing-devel liburing liburing-dev
[ -z "$fedora" ] || report "These packages are optional. Durable stores need RocksDB, and io_uring needs liburing:"
exit $status
