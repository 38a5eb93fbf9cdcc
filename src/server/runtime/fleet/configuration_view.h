// ConfigurationView follows the configurations and scripts that a server applies. It reports their
// digests, and notices when one of them takes keys from a server that stays. That is a warning for
// a cache, and an error for data.
//
// Threads: control.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/admin/metrics_model.h"
#include "core/base/log.h"
#include "server/runtime/fleet/placed_pools.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::runtime {

class ConfigurationView {
 public:
  /// Both must outlive the view.
  ConfigurationView(const PoolSet& pools, base::Log& log) : pools_(pools), log_(log) {}

  /// Forgets the warnings of the previous reload.
  void begin_reload();
  /// These fail if the running pools cannot be replaced without hiding data.
  base::Result<void> check_configuration(const Configuration& next) const {
    return check(files_, placed_pools_of(next.model));
  }
  base::Result<void> check_scripts(const PlacedPools& pools) const {
    return check(scripts_, pools);
  }
  /// Call this before the pools of `next` replace the running ones.
  void on_configuration(const Configuration& next);
  /// `text` describes the scripts that are now in force, and holds no secret.
  void on_scripts(const std::string& text, PlacedPools pools);

  /// Returns the warnings since begin_reload(), which are also in the log, as lines of text.
  std::string warnings() const { return files_.warnings + scripts_.warnings; }
  std::string digest() const;
  /// Computes the digest of a pool's placement at the first call after the pool has changed.
  void add_metrics_to(admin::MetricsModel& model) const;
  static void describe_metrics(admin::MetricsModel& model);

 private:
  struct PoolDigest {
    bool is_computed = false;
    std::string text{};
    std::shared_ptr<const topology::Layout> layout{};  // For which `text` was computed.
  };
  /// What either the files or the scripts define.
  struct Part {
    std::string digest{};
    PlacedPools pools{};
    mutable std::vector<PoolDigest> pool_digests{};  // Parallel to `pools`.
    std::string warnings{};
  };

  static base::Result<void> check(const Part& part, const PlacedPools& pools);
  void replace(Part& part, const std::string& text, PlacedPools pools);
  std::shared_ptr<const topology::Layout> layout_of(const PlacedPool& pool) const;

  const PoolSet& pools_;
  base::Log& log_;
  Part files_;
  Part scripts_;
  std::string node_store_;  // A ring node's store, whose servers no other process shares.
};

}  // namespace kvferry::runtime
