#include "server/runtime/fleet/configuration_view.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "proxy/placement/placement_digest.h"
#include "server/runtime/fleet/key_moves.h"
#include "server/runtime/fleet/public_text.h"

namespace kvferry::runtime {
namespace {

constexpr auto kPlacementMetrics = admin::metric_table<std::string>(
    {.section = "Backends", .key = "placements", .labels = "pool"},
    {
        {[](const std::string& digest) { return digest; }, "digest"},
        {[](const std::string& digest) { return admin::info_value({digest}); }, "",
         "kvferry_pool_placement_info",
         "Always 1; `digest` is equal for pools that send keys to the same servers", "digest"},
    });

}  // namespace

void ConfigurationView::begin_reload() {
  files_.warnings.clear();
  scripts_.warnings.clear();
}

void ConfigurationView::on_configuration(const Configuration& next) {
  node_store_ = next.node ? next.node->store_name() : std::string();
  replace(files_, public_text_of(next), placed_pools_of(next.model));
}

void ConfigurationView::on_scripts(const std::string& text, PlacedPools pools) {
  replace(scripts_, text, std::move(pools));
}

base::Result<void> ConfigurationView::check(const Part& part, const PlacedPools& pools) {
  if (std::ranges::none_of(pools, &PlacedPool::holds_data)) {
    return {};
  }
  for (const KeyMove& move : find_key_moves(part.pools, pools)) {
    if (move.hides_data) {
      return base::Error(base::ErrorCode::InvalidInput,
                         fmt::format("pool '{}': {}; {}", move.pool, move.text, kDataMoveHint));
    }
  }
  return {};
}

void ConfigurationView::replace(Part& part, const std::string& text, PlacedPools pools) {
  std::string warnings;
  const auto find_layout = [this](const PlacedPool& pool) { return layout_of(pool); };
  for (const KeyMove& move : find_key_moves(part.pools, pools, find_layout)) {
    if (move.leaves_staying_server) {
      const std::string message = fmt::format("pool '{}': {}", move.pool, move.text);
      log_.write(base::LogLevel::Warning, "config", message,
                 {{"code", kKeyMoveCode}, {"hint", kKeyMoveHint}});
      warnings += fmt::format("warning: {}\n", message);
    }
  }
  if (!warnings.empty()) {
    part.warnings = fmt::format("{}hint: {}\n", warnings, kKeyMoveHint);
  }
  part.digest = placement::digest_of(text);
  part.pools = std::move(pools);
  part.pool_digests.assign(part.pools.size(), {});
}

std::shared_ptr<const topology::Layout> ConfigurationView::layout_of(const PlacedPool& pool) const {
  const PoolKeeper* const keeper =
      pool.kind == backend::TopologyKind::Fixed ? nullptr : pools_.keeper_of(pool.keeper);
  return keeper == nullptr ? nullptr : keeper->snapshot()->layout;
}

std::string ConfigurationView::digest() const {
  return placement::digest_of(files_.digest + scripts_.digest);
}

void ConfigurationView::add_metrics_to(admin::MetricsModel& model) const {
  for (const Part* const part : {&files_, &scripts_}) {
    for (std::size_t i = 0; i < part->pools.size(); ++i) {
      const PlacedPool& pool = part->pools[i];
      PoolDigest& digest = part->pool_digests[i];
      if (auto layout = layout_of(pool); !digest.is_computed || layout != digest.layout) {
        digest = {
            .is_computed = true, .text = digest_of_pool(pool, layout.get()), .layout = layout};
      }
      if (!digest.text.empty() && pool.name != node_store_) {
        model.add(kPlacementMetrics, digest.text, {pool.name});
      }
    }
  }
}

void ConfigurationView::describe_metrics(admin::MetricsModel& model) {
  model.describe(kPlacementMetrics);
}

}  // namespace kvferry::runtime
