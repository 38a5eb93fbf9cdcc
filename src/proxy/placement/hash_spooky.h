// Bob Jenkins's SpookyHash V2, with which mcrouter applies weights and selects keys for shadows.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::placement {

/// Returns the low 32 bits of the hash.
std::uint32_t hash_spooky32(std::string_view text, std::uint32_t seed) noexcept;

}  // namespace kvferry::placement
