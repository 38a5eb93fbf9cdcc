// Stamps and versions: the order in which the writes of a key replace each other.
//
// Threads: values and pure functions.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "core/base/tagged.h"

namespace kvferry::convergence {

/// Identifies a ring member: a hash of its datacenter, rack and tokens. A replacement node has the
/// id of its predecessor.
using NodeId = base::Tagged<struct NodeIdTag, std::uint64_t>;

/// A reading of a hybrid logical clock. The zero stamp precedes all issued ones.
struct Stamp {
  static constexpr unsigned kCounterBits = 16;

  std::uint64_t time = 0;    // Unix milliseconds, followed by a counter.
  std::uint32_t origin = 0;  // Random for each start of a node, to break ties.

  static constexpr Stamp at(std::int64_t unix_ms) noexcept {
    return {.time = unix_ms <= 0 ? 0 : static_cast<std::uint64_t>(unix_ms) << kCounterBits};
  }
  constexpr std::int64_t unix_ms() const noexcept {
    return static_cast<std::int64_t>(time >> kCounterBits);
  }
  constexpr bool is_zero() const noexcept { return time == 0 && origin == 0; }

  static auto fields(auto& self) { return std::tie(self.time, self.origin); }
  friend constexpr auto operator<=>(const Stamp&, const Stamp&) = default;
};

/// The count of a version that a range's log has given. Its stamp's origin identifies the term.
inline constexpr std::uint32_t kLoggedCount = 0xffff'0000;

/// Count 0 marks a value that does not depend on any earlier one. A leader counts its batches from
/// 1 under each ballot. A key without a record has the zero version.
struct Version {
  Stamp stamp{};
  std::uint32_t count = 0;

  constexpr bool is_zero() const noexcept { return stamp.is_zero(); }
  constexpr bool is_logged() const noexcept { return count == kLoggedCount; }

  static auto fields(auto& self) { return std::tie(self.stamp, self.count); }
  friend constexpr auto operator<=>(const Version&, const Version&) = default;
};

/// Version record format 1: time, origin and count, each big-endian.
inline constexpr std::size_t kVersionBytes = 16;
std::array<char, kVersionBytes> pack_version(const Version& version) noexcept;
/// Returns nothing unless `bytes` has exactly kVersionBytes bytes.
std::optional<Version> unpack_version(std::string_view bytes) noexcept;

/// Unix milliseconds at which a key expires, or one of the two constants below.
using Expiry = std::int64_t;
inline constexpr Expiry kAbsent = -2;
inline constexpr Expiry kPersistent = -1;

/// A key and its version, as a store lists it.
struct Record {
  std::string key{};
  Version version{};

  static auto fields(auto& self) { return std::tie(self.key, self.version); }
  friend bool operator==(const Record&, const Record&) = default;
};

/// XXH3, 64 bits. Record formats and the peer protocol depend on it.
std::uint64_t hash_bytes(std::string_view bytes, std::uint64_t seed = 0) noexcept;

/// Records are grouped into 2^bits segments. Only the simulation uses fewer bits.
inline constexpr unsigned kSegmentBits = 16;

inline std::uint32_t segment_of(std::string_view key, unsigned bits = kSegmentBits) noexcept {
  return static_cast<std::uint32_t>(hash_bytes(key) >> (64 - bits));
}

}  // namespace kvferry::convergence
