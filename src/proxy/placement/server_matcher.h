// ServerMatcher finds the first text of a list for which matches_server() is true, without trying
// each of them.
//
// Threads: any, but it allocates and does not belong on the request path.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "proxy/placement/address_pattern.h"
#include "proxy/placement/server_options.h"

namespace kvferry::placement {

class ServerMatcher {
 public:
  /// Appends `match`, which must not be empty, to the list.
  void add(std::string_view match);
  bool contains(std::string_view match) const { return by_text_.contains(match); }
  /// Returns the position in the list of the first text that selects `server`.
  std::optional<std::uint32_t> find(const ServerOptions& server) const;

 private:
  std::map<std::string, std::uint32_t, std::less<>> by_text_;
  std::map<AddressPattern, std::uint32_t> by_pattern_;
  std::set<unsigned> prefix_bits_;  // Of all patterns.
  std::uint32_t count_ = 0;
};

}  // namespace kvferry::placement
