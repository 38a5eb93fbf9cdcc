#!/bin/sh
# Installs the Debian packages of the named groups, and only what is missing.
#
# Usage: tools/install.sh GROUP...      groups: run quick build package lint test guest
#
# Says nothing when all is there. Needs root or sudo only when a required package is missing. No service that it
# installs is started or enabled. Without apt, it only checks the group run.
set -eu

if ! command -v apt-get >/dev/null 2>&1; then
  [ "$*" != run ] || exec "$(dirname "$0")/check_requirements.sh"
  echo "tools/install.sh: the packaging and test tools come from Debian, and this system has no apt." >&2
  echo "docs/internals/testing.md shows how to test a build on other systems." >&2
  exit 1
fi

# What building and trying the program takes, beside the compiler and CMake, of which Debian 12's are too old. It can do without the
# optional packages; netcat is for the quick start of README.md.
optional="liburing-dev liblua5.1-0-dev lua-cjson-dev lua-bitop-dev librocksdb-dev libjs-chart.js netcat-openbsd"
run="libc6-dev binutils ninja-build pkg-config libssl-dev libxxhash-dev libmd-dev libyaml-dev libc-ares-dev libfmt-dev liblua5.4-dev nlohmann-json3-dev libutfcpp-dev $optional"
# What ./test needs without options. Any Redis or Valkey will do.
quick="libgtest-dev libgmock-dev python3 python3-pytest python3-pytest-xdist python3-redis python3-rq python3-pymemcache"
command -v memcached >/dev/null 2>&1 || quick="$quick memcached"
command -v redis-server >/dev/null 2>&1 || command -v valkey-server >/dev/null 2>&1 || quick="$quick redis-server"
# Unit tests and benchmarks; ccache makes rebuilding quick.
build="libgtest-dev libgmock-dev libbenchmark-dev ccache git python3 python3-pytest"
# What tools/package needs beyond that.
packaging="dpkg-dev python3 ca-certificates redis-server libsnappy-dev liblz4-dev libzstd-dev libbz2-dev zlib1g-dev"
# Second compiler, sanitizer runtimes for fuzzing, formatter and linter, all of one version.
# flake8 and mypy check Python, and luacheck checks Lua.
lint="clang-22 libclang-rt-22-dev clang-tidy-22 clang-format-22 python3-flake8 python3-mypy lua-check"
# Real servers and clients for the system tests.
test="python3-pytest-xdist etcd-server dnsmasq-base memcached nutcracker libmemcached-tools python3-pymemcache python3-memcache python3-pylibmc
  python3-binary-memcached python3-cryptography redis-server redis-tools python3-redis python3-hiredis ruby ruby-dalli ruby-redis php-cli php-memcached php-redis
  php-predis libhiredis-dev ca-certificates openssl procps util-linux iproute2 nftables prometheus python3-matplotlib
  python3-celery python3-rq python3-django-redis ruby-sidekiq haproxy prometheus-redis-exporter curl
  python3-flask-limiter php-illuminate-cache php-illuminate-redis ruby-actioncable
  chromium chromium-driver python3-selenium openssh-client openssh-server
  $packaging skopeo umoci lintian systemd logrotate man-db zsh python3-yaml"
# What tests/systemd/run needs beyond that. Debian has user-mode Linux only for x86.
guest="adduser iproute2 kmod redis-server"
[ "$(uname -m)" != x86_64 ] || guest="$guest user-mode-linux"

is_installed() {
  [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

missing=
for group in "$@"; do
  case $group in
    run) packages=$run ;;
    quick) packages=$quick ;;
    build) packages=$build ;;
    package) packages=$packaging ;;
    guest) packages=$guest ;;
    lint) packages=$lint ;;
    test)
      packages=$test
      command -v docker-compose >/dev/null 2>&1 || packages="$packages docker-compose"
      ;;
    *)
      echo "tools/install.sh: unknown group $group; groups are run, quick, build, package, lint, test, guest" >&2
      exit 2
      ;;
  esac
  for package in $packages; do
    is_installed "$package" || missing="$missing $package"
  done
done
[ -n "$missing" ] || exit 0

as_root=
if [ "$(id -u)" -ne 0 ]; then
  as_root=sudo
  required=
  for package in $missing; do
    case " $optional " in *" $package "*) ;; *) required=yes ;; esac
  done
  if [ -z "$required" ] && ! sudo -n true 2>/dev/null; then
    echo "kvferry goes on without these optional packages. To add them, run this as root:" >&2
    echo "  apt-get install --no-install-recommends$missing" >&2
    exit 0
  elif ! command -v sudo >/dev/null 2>&1; then
    echo "Packages are missing, but this is not root, and there is no sudo. As root:" >&2
    echo "  apt-get install --no-install-recommends$missing" >&2
    exit 1
  fi
fi
echo "kvferry installs these Debian packages, which needs root:$missing" >&2

# Debian starts a server when its package is installed. The tests start their own, and a memcached on its usual port
# would stand in kvferry's way, so services stay off during this installation (unless a policy is already in place).
policy=/usr/sbin/policy-rc.d
made_policy=
if [ ! -e $policy ]; then
  printf '#!/bin/sh\nexit 101\n' | $as_root tee $policy >/dev/null
  $as_root chmod 755 $policy
  made_policy=yes
fi

# The policy does not keep a package from enabling its service for the next boot.
enabled_units() {
  for link in /etc/systemd/system/*.wants/* /etc/rc[2-5].d/S*; do
    [ ! -L "$link" ] || echo "$link"
  done
}
enabled_before=$(enabled_units)
disable_new_units() {
  enabled_units | while read -r link; do
    printf '%s\n' "$enabled_before" | grep -qxF "$link" && continue
    name=${link##*/}
    case $link in
      /etc/rc*) $as_root update-rc.d "${name#S[0-9][0-9]}" disable >/dev/null 2>&1 || true ;;
      # Units of systemd itself and of the base system, such as getty and the timers, are not servers.
      */multi-user.target.wants/*.service | */sockets.target.wants/*) $as_root rm -f "$link" ;;
    esac
  done
}
clean_up() {
  disable_new_units
  [ -z "$made_policy" ] || $as_root rm -f $policy
}
trap clean_up EXIT
trap 'exit 130' INT TERM

apt_get() {
  # shellcheck disable=SC2086  # One word per package.
  $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o Dpkg::Use-Pty=0 "$@" </dev/null >&2
}
# Lists may be absent on a fresh machine, or too old to name files that still exist.
if ! ls /var/lib/apt/lists/*_Packages* >/dev/null 2>&1; then
  apt_get update
fi
# shellcheck disable=SC2086
apt_get install --no-install-recommends $missing || {
  apt_get update
  apt_get install --no-install-recommends $missing
}
