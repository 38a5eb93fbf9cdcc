// Pools reads mcrouter's pools, and makes the native pools that routes need.
//
// In mcrouter a pool only lists servers, and each route chooses a placement or addresses single
// servers. One such pool can therefore become several: `a`, then `a~2` for a second placement, and
// `a.0` for its first server alone. As in mcrouter, a pool is only read when a route names it.
//
// Lifetime: The translation and the settings must outlive it.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "config/mcrouter/fields.h"
#include "config/mcrouter/settings.h"
#include "config/mcrouter/translation.h"

namespace kvferry::mcrouter {

/// The name of the one entry of `routes`, which no pool may have.
inline constexpr std::string_view kEntryName = "mcrouter";

struct Pool {
  const Node* at = nullptr;
  std::string name;
  /// A scalar is an address in the syntax of YAML files, and a mapping is the JSON of a route.
  Nodes servers;
  const Node* weights = nullptr;  // JSON, or null.
  Members keys;                   // The keys that all its native pools share.
  bool keeps_routing_prefix = false;
  bool is_null_if_empty = false;
};

/// A placement, with the names and values of native keys.
struct HashChoice {
  std::string_view distribution = "ch3";
  const Node* salt = nullptr;
  const Node* weights = nullptr;
};

class Pools {
 public:
  /// `declared` is the object `pools`, or null. If `gets_routing_prefixes`, keys still have theirs
  /// when they reach a pool.
  Pools(Translation& out, const Settings& settings, const Node* declared,
        bool gets_routing_prefixes);

  /// If false, a leading /a/b/ that a route sees is part of the key.
  bool gets_routing_prefixes() const { return gets_routing_prefixes_; }

  /// Returns the pool that `json` names or defines, or null after an error.
  const Pool* find(const Node& json);
  /// Returns a route that places keys on the servers of `pool`, all of which must be addresses.
  const Node* route_to_all(const Pool& pool, const HashChoice& hash, bool logs_deletes);
  /// Returns a route to one server, which must be an address.
  const Node* route_to_one(const Pool& pool, std::size_t index);
  /// Returns the definitions of the native pools below `route`, by name.
  Members used_by(const Node& route) const;

 private:
  const Node* find_declared(const Node& name);
  const Node& with_inherited(const Node& json);
  void read(const Node& json, Pool& pool);
  Members read_timeouts(Fields& fields);
  const Node* define(const Pool& pool, const std::string& name, Members keys, bool logs_deletes);
  void collect(const Node& node, std::map<std::string_view, const Node*>& used) const;

  Translation& out_;
  const Settings& settings_;
  bool gets_routing_prefixes_;
  std::map<std::string_view, const Node*> declared_;
  std::map<std::string_view, Pool> pools_;
  /// The routes that were returned, by their pool and a text that identifies the variant.
  std::map<std::pair<const Pool*, std::string>, const Node*> routes_;
  std::map<const Node*, const Node*> definitions_;  // By the node that holds the native name.
  std::map<std::string, std::size_t> name_uses_;
};

}  // namespace kvferry::mcrouter
