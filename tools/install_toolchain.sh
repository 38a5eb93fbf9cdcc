#!/bin/sh
# Makes GCC 16, CMake 4.4 and Node.js 26 the defaults of a Debian 12 that lacks them, such as a container. It needs root and micromamba.
#
# The programs come from conda-forge into /opt/kvferry-toolchain, and get their usual names in /usr/local/bin.
set -eu

prefix=/opt/kvferry-toolchain machine=$(uname -m)
case $machine in
  x86_64) platform=linux-64 ;;
  *) platform=linux-$machine ;;
esac
if [ "$(id -u)" -ne 0 ] || ! command -v micromamba >/dev/null 2>&1; then
  echo "tools/install_toolchain.sh: run this as root, with micromamba on the PATH" >&2
  exit 1
fi

# Each program has its own folder, so that the compiler finds Debian's libraries, and not those that CMake and Node.js bring along.
install() { micromamba create --yes --quiet --no-rc --override-channels -c conda-forge -p "$prefix/$1" "$2" >/dev/null; }
install gcc "gxx_impl_$platform=16"
install cmake cmake=4.4
install node nodejs=26

mkdir -p /usr/local/bin
ln -sf $prefix/cmake/bin/cmake $prefix/cmake/bin/ctest $prefix/node/bin/node $prefix/node/bin/npm /usr/local/bin
for pair in cc:gcc gcc:gcc c++:g++ g++:g++; do
  rm -f "/usr/local/bin/${pair%:*}"
  printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$prefix/gcc/bin/$machine-conda-linux-gnu-${pair#*:}" >"/usr/local/bin/${pair%:*}"
  chmod 755 "/usr/local/bin/${pair%:*}"
done
ln -sf "$prefix/gcc/bin/$machine-conda-linux-gnu-gcc-ar" /usr/local/bin/gcc-ar
ln -sf "$prefix/gcc/bin/$machine-conda-linux-gnu-gcc-ranlib" /usr/local/bin/gcc-ranlib

# The unit tests load the compiler's C++ library, and clang reads its headers.
echo $prefix/gcc/lib >/etc/ld.so.conf.d/00-kvferry-toolchain.conf
ldconfig
mkdir -p /usr/lib/llvm-22/bin
echo "--gcc-install-dir=$(dirname "$(/usr/local/bin/g++ -print-libgcc-file-name)")" >"/usr/lib/llvm-22/bin/$machine-pc-linux-gnu.cfg"
