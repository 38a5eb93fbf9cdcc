// ScriptPools: control's side of the pools of Redis servers that scripts have made. To workers they
// are pools as others are.
//
//   open() -> published with all pools -> held by a load and by the states of workers
//          -> held by nobody: sweep() closes it
//
// Pools that are made alike are one, so that a reload without changes keeps connections and health.
// Threads:   control; states of workers only hold what is shared.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "lua/config_value.h"
#include "pool/snapshot.h"
#include "runtime/pools/pool_keeper.h"

namespace kvferry::runtime {

class ScriptPools {
 public:
  using Wishes = std::vector<lua::ConfigValue::RedisPool>;

  explicit ScriptPools(PoolKeeper::Context context) : context_(std::move(context)) {}

  /// Opens those that are not open yet, and gives all of them their names. After an error nothing
  /// has changed. The caller publishes.
  base::Result<void> open(const Wishes& wishes);
  /// Closes what nobody holds. True: there was some, and the caller publishes.
  bool sweep();
  void append_to(std::vector<const PoolKeeper*>& keepers) const;
  /// Null when there is none of this name.
  PoolKeeper* find(const std::string& name) const;

 private:
  struct Entry {
    backend::PoolOptions options;  // Without its name.
    std::unique_ptr<PoolKeeper> keeper;
    std::vector<std::weak_ptr<lua::ScriptRedisPool>> holders;
  };

  std::string make_name(const backend::PoolOptions& options) const;
  /// Returns an open pool whose layout a new pool can start from, or null.
  const PoolKeeper* find_sibling(const backend::PoolOptions& options) const;

  PoolKeeper::Context context_;
  std::vector<Entry> entries_;
};

}  // namespace kvferry::runtime
