// BigKeyList: the keys with the largest requests or replies of the last minutes.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::observe {

inline constexpr std::size_t kBigKeysMax = 64;
/// A smaller request or reply does not make its key big.
inline constexpr std::uint64_t kBigKeyBytesMin = 1024;
/// A key leaves the list this long after it last reached its recorded size.
inline constexpr base::Seconds kBigKeyLifetime{600};

/// One request or reply.
struct KeySize {
  std::uint64_t hash = 0;
  std::uint64_t bytes = 0;
  std::string_view command{};  // From a command table, so it never dies.
  base::SteadyTime seen_at{};
};

class BigKeyList {
 public:
  struct Entry {
    KeySize size{};
    std::string name{};
  };

  /// Keeps the largest size of each key, because a command such as TTL says nothing about a value.
  /// A full list drops its smallest entry for a larger one. `name` may be empty.
  void add(const KeySize& size, std::string_view name);
  /// Removes the entries that are at least kBigKeyLifetime old. Nothing expires without this call.
  void expire(base::SteadyTime now);

  /// The entries are in no particular order.
  const std::vector<Entry>& entries() const noexcept { return entries_; }

 private:
  std::vector<Entry> entries_;
};

}  // namespace kvferry::observe
