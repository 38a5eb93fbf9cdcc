// KeyRewrite computes the key that a Rename route sends to its child.
//
// Threads: It is immutable.
#pragma once

#include <string>
#include <string_view>

#include "proxy/route/route_spec.h"

namespace kvferry::route {

class KeyRewrite {
 public:
  explicit KeyRewrite(const RouteSpec& spec);

  bool changes(std::string_view key) const noexcept {
    return (key.starts_with('/') || !edits_only_routing_prefix_) && differs(key);
  }
  /// Replaces `out`, which `key` must not view, with the new key.
  void apply(std::string_view key, std::string& out) const;

  friend bool operator==(const KeyRewrite&, const KeyRewrite&) = default;

 private:
  /// The new key is the concatenation of these and the suffix.
  struct Parts {
    std::string_view routing_prefix{};
    std::string_view prefix{};
    std::string_view rest{};
  };

  Parts split(std::string_view key) const noexcept;
  bool differs(std::string_view key) const noexcept;

  std::string from_;
  std::string to_;
  std::string suffix_;
  std::string routing_prefix_;
  OtherKeys other_keys_;
  bool knows_routing_prefix_;
  bool edits_only_routing_prefix_;  // A key without a routing prefix stays as it is.
};

}  // namespace kvferry::route
