// RegionTable finds the children of a Regions route for the routing prefix of a key. In that prefix
// a '*' matches any part of a region's or a cluster's name.
//
// Threads: It is immutable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/route/route_spec.h"

namespace kvferry::route {

/// Returns the child of a Prefixes route that gets `key`, as PrefixRoute selects it.
std::optional<std::size_t> child_by_prefix(const RouteSpec& spec, std::string_view key);

class RegionTable {
 public:
  explicit RegionTable(const RouteSpec& spec);

  std::uint32_t local() const noexcept { return local_; }
  /// Returns the child with exactly this routing prefix, or the local one for an empty prefix.
  std::optional<std::uint32_t> find(std::string_view prefix) const noexcept;
  /// Replaces `found` with all children for `key`. The first one answers the client. Of children
  /// that lead to equal routes only one is listed, so that no write runs twice.
  void match(std::string_view key, std::vector<std::uint32_t>& found) const;

 private:
  struct Name {
    std::string prefix;
    std::uint32_t child = 0;
  };

  std::vector<Name> names_;  // The local one is first.
  std::vector<RouteSpec> children_;
  std::uint32_t local_ = 0;
  bool is_unknown_local_;
};

}  // namespace kvferry::route
