// Handles turns the JSON of routes into native routes. mcrouter writes a route in these forms:
//
//   {"type": "AllSyncRoute", "name": "both", ...}   an object, whose name other routes can use
//   "both"                                          a name, or a type without arguments
//   "AllSyncRoute|Pool|a"                           a type with its one argument
//   [ROUTE, ...], "Pool|a"                          several routes, where a list is allowed
//
// Errors:   They are reported to the translation, and a placeholder is returned.
// Lifetime: The translation and the pools must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "config/mcrouter/fields.h"
#include "config/mcrouter/pools.h"
#include "config/mcrouter/translation.h"

namespace kvferry::mcrouter {

class Handles {
 public:
  Handles(Translation& out, Pools& pools) : out_(out), pools_(pools) {}

  Translation& out() { return out_; }
  Pools& pools() { return pools_; }

  /// Takes the value of `named_handles`.
  void declare(const Node& json);
  Nodes lower_list(const Node& json);
  /// Requires that `json` stands for exactly one route. The result is never null.
  const Node* lower(const Node& json);
  /// Returns whether `json` has the form of a name, which no route has so far.
  bool is_unknown_name(const Node& json) const;
  /// Lowers a required member.
  const Node* child(Fields& route, std::string_view key);
  /// Lowers the member `children`, or the argument of a short form.
  Nodes children(Fields& route);
  /// Returns a route for each server of `pool`.
  Nodes servers_of(const Pool& pool);

 private:
  struct Named {
    const Node* json = nullptr;
    bool is_started = false;
    std::optional<Nodes> routes{};
  };

  Nodes lower_any(const Node& json);
  Nodes lower_named(const Node& name, Named& named);
  Nodes lower_object(const Node& json);
  Nodes lower_type(const Node& type, const Node& arguments);
  void refuse_type(const Node& type, bool may_be_name);
  static Nodes placeholder(const Node& at) { return {&at}; }

  Translation& out_;
  Pools& pools_;
  std::map<std::string_view, Named> named_;
  std::uint32_t depth_ = 0;
};

}  // namespace kvferry::mcrouter
