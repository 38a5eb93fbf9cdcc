// RouteSources: the change sources of all pools below a route, each with the path of its keys.
// A change source reports changed keys, as Redis's CLIENT TRACKING does.
//
// Lifetime:  the pools outlive it.
// Threads:   one worker.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "core/call/key_changes.h"
#include "core/call/key_path.h"
#include "core/call/target.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

class RouteSources final : public call::Trackable {
 public:
  using FindPool = std::function<call::Target&(std::string_view name)>;

  /// `spec` must describe a route for Redis clients.
  /// Only the constructor uses `spec` and `find_pool`.
  RouteSources(const RouteSpec& spec, const FindPool& find_pool);

  /// Appends to `sources`. Returns an error text if changes cannot be tracked, and may then have
  /// appended some.
  std::string_view list_sources(std::vector<call::ReachedSource>& sources) override;

 private:
  struct Leaf {
    call::Trackable* pool;  // Null if it cannot report changes.
    std::shared_ptr<const call::KeyPath> path;
  };

  void add(const RouteSpec& spec, const call::KeyPath& path, const FindPool& find_pool);
  void add_leaf(call::Trackable* pool, const call::KeyPath& path);

  std::vector<Leaf> leaves_;
  std::string_view refusal_;  // Empty unless the tree has a varying route.
};

}  // namespace kvferry::route
