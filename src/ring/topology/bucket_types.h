// BucketTypes: consistency levels and numbers of copies by key prefix.
//
// The bucket of a key is what stands before its first "/". Keys without one, and those of a bucket
// that has no type, get the default type, if there is one.
//
// Source:    the keys `bucket_types` and `default_bucket_type` of Dynomite's rewrite.
// Threads:   constant once made.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/topology/consistency.h"

namespace kvferry::ring {

/// What holds for keys that begin with "name/".
struct BucketType {
  std::string name{};
  LevelOverride levels{};
  std::uint32_t copies_max = 0;       // 0: all.
  std::string ordering_datacenter{};  // If empty, that of ConvergenceOptions holds.

  friend bool operator==(const BucketType&, const BucketType&) = default;
};

class BucketTypes {
 public:
  BucketTypes() = default;
  /// `default_name` is empty, or the name of one of `types`.
  BucketTypes(std::vector<BucketType> types, std::string_view default_name);

  /// The type of `key`, which lives as long as this; null: it has none.
  const BucketType* find(std::string_view key) const noexcept {
    return types_.empty() ? nullptr : search(key);
  }
  /// Returns the type of the keys that have no type of their own, or null.
  const BucketType* default_type() const noexcept {
    return default_ ? &types_[*default_] : nullptr;
  }
  /// Returns all types, sorted by name.
  std::span<const BucketType> all() const noexcept { return types_; }

 private:
  const BucketType* search(std::string_view key) const noexcept;
  std::optional<std::size_t> index_of(std::string_view name) const noexcept;

  std::vector<BucketType> types_;  // Sorted by name.
  std::optional<std::size_t> default_;
};

}  // namespace kvferry::ring
