#include "proxy/pool/mcp/mcp_stats.h"

namespace kvferry::pool {

std::shared_ptr<McpLabelStats> McpStats::add_label(std::string label) {
  auto stats = std::make_shared<McpLabelStats>();
  stats->label = std::move(label);
  const std::lock_guard lock(mutex_);
  if (labels_.size() >= prune_at_) {
    std::erase_if(labels_, [](const auto& known) { return known.expired(); });
    prune_at_ = 2 * labels_.size();
  }
  labels_.push_back(stats);
  return stats;
}

std::vector<std::pair<std::string, std::uint64_t>> McpStats::bad_links() const {
  std::vector<std::pair<std::string, std::uint64_t>> bad;
  for (const auto& stats : labels()) {
    if (stats->bad_links.get() != 0) {
      bad.emplace_back(stats->label, stats->bad_links.get());
    }
  }
  return bad;
}

std::vector<std::shared_ptr<const McpLabelStats>> McpStats::labels() const {
  std::vector<std::shared_ptr<const McpLabelStats>> live;
  const std::lock_guard lock(mutex_);
  for (const auto& known : labels_) {
    if (auto stats = known.lock()) {
      live.push_back(std::move(stats));
    }
  }
  return live;
}

}  // namespace kvferry::pool
