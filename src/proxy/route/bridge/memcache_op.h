// MemcacheOp describes a classic or meta memcached request in a form that a bridge can translate.
//
// Source:    memcached protocol.txt.
// Lifetime:  It views the request that it was read from, and its own buffer, so do not copy it.
// Threads:   There is no shared state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "core/request/key_effect.h"
#include "core/request/route_request.h"

namespace kvferry::route {

struct MemcacheOp {
  enum class Verb : std::uint8_t {
    Read,
    Set,
    Add,
    Replace,
    Append,
    Prepend,
    Swap,  // cas, or a delete with a CAS value, which swaps in an expired item
    Delete,
    Touch,
    Increase,
    Decrease,
  };
  Verb verb = Verb::Read;
  bool is_meta = false;
  bool shows_unique = false;  // The reply must have a CAS value, as for gets.
  bool shows_ttl = false;
  std::string_view key{};  // A base64 key is decoded.
  std::string_view value{};
  std::string_view delta{};  // Digits.
  std::uint32_t client_flags = 0;
  std::uint64_t unique = 0;
  std::int64_t exptime = 0;
  bool has_exptime = false;
  request::KeyBuffer key_buffer{};
};

/// Reads `request` into `op`. Returns the error line if it cannot be translated, or an empty view.
std::string_view read_memcache_op(const request::RouteRequest& request, bool keeps_flags,
                                  MemcacheOp& op);

/// Calls `visit(letter, text)` for each flag of a meta request. Stops at the first non-empty
/// result, and returns it.
template <typename Visit>
std::string_view for_each_flag(const request::RouteRequest& request, const Visit& visit) {
  std::string_view rest = request.flags_text();
  while (!rest.empty()) {
    const std::string_view token = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), token.size() + 1));
    if (token.empty()) {
      continue;
    }
    if (const std::string_view refusal = visit(token.front(), token.substr(1)); !refusal.empty()) {
      return refusal;
    }
  }
  return {};
}

}  // namespace kvferry::route
