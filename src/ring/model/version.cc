#include "ring/model/version.h"

#include <cstring>
#include <endian.h>
#include <xxhash.h>

namespace kvferry::convergence {
namespace {

struct PackedVersion {
  std::uint64_t time;
  std::uint32_t origin;
  std::uint32_t count;
};
static_assert(sizeof(PackedVersion) == kVersionBytes);

}  // namespace

std::array<char, kVersionBytes> pack_version(const Version& version) noexcept {
  const PackedVersion packed{htobe64(version.stamp.time), htobe32(version.stamp.origin),
                             htobe32(version.count)};
  std::array<char, kVersionBytes> bytes{};
  std::memcpy(bytes.data(), &packed, kVersionBytes);
  return bytes;
}

std::optional<Version> unpack_version(std::string_view bytes) noexcept {
  if (bytes.size() != kVersionBytes) {
    return std::nullopt;
  }
  PackedVersion packed{};
  std::memcpy(&packed, bytes.data(), kVersionBytes);
  return Version{.stamp = {.time = be64toh(packed.time), .origin = be32toh(packed.origin)},
                 .count = be32toh(packed.count)};
}

std::uint64_t hash_bytes(std::string_view bytes, std::uint64_t seed) noexcept {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace kvferry::convergence
