// KeyLocations lists the servers at which a request for one key can arrive through a route.
//
// Lifetime: The locations point into the pools' current snapshots, so they are valid only within
//           the event-loop iteration that listed them.
// Threads:  It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/route/route_child.h"

namespace kvferry::pool {
struct PoolSnapshot;
}

namespace kvferry::route {

struct SoughtKey {
  std::string_view name;  // As on the wire, because pools and routes select by that spelling.
  bool is_base64 = false;
  std::uint32_t database = 0;  // The Redis client's number for it.
};

struct KeyLocation {
  call::Target* target = nullptr;            // A pool of servers, a store or a ring.
  const pool::PoolSnapshot* pool = nullptr;  // Null for a store or a ring.
  std::uint32_t server = 0;                  // An index in `pool`, or placement::kNoServer.
  std::uint32_t client_database = 0;
  std::uint32_t server_database = 0;
  std::size_t key_hash = 0;  // Of the key as the server stores it.
};

class KeyLocations {
 public:
  /// Replaces the list with the locations of `key` below `child`.
  void assign(const RouteChild& child, const SoughtKey& key) {
    locations_.clear();
    add(child, key);
  }
  void add(const RouteChild& child, const SoughtKey& key);
  std::span<const KeyLocation> all() const { return locations_; }
  /// From now on, names() has the key's name at each location that add() finds.
  void keep_names() { keeps_names_ = true; }
  std::span<const std::string> names() const { return names_; }

 private:
  void add_target(call::Target& target, const SoughtKey& key);

  std::vector<KeyLocation> locations_;
  std::vector<std::string> names_;
  bool keeps_names_ = false;
};

/// Returns null unless `target` is a pool of servers.
const pool::PoolSnapshot* snapshot_of(const call::Target& target);

}  // namespace kvferry::route
