#include "server/embed/health_watch.h"

#include <cstddef>

namespace kvferry::embed {
namespace {

/// Beyond this many peers, all are forgotten. That only repeats one event for each.
constexpr std::size_t kWatchedPeersMax = 16384;

}  // namespace

void HealthWatch::sample_backends(const runtime::PoolSet& pools) {
  if (!events_.has_subscribers()) {
    return;
  }
  const auto before = std::exchange(down_backends_, {});
  for (const auto& pool : pools.snapshots()) {
    for (std::size_t i = 0; i < pool->health.size(); ++i) {
      const bool is_down = pool->health[i]->is_down();
      if (!is_down && before.empty()) {
        continue;
      }
      const std::pair key(pool->options.name, pool->options.servers[i].label);
      if (is_down) {
        down_backends_.insert(key);
      }
      if (is_down != before.contains(key)) {
        events_.publish({.kind = is_down ? EventKind::BackendDown : EventKind::BackendUp,
                         .pool = key.first,
                         .name = key.second});
      }
    }
  }
}

void HealthWatch::on_peer_state(const std::string& address, bool is_up) {
  if (peers_up_.size() > kWatchedPeersMax) {
    peers_up_.clear();
  }
  bool& was_up = peers_up_.try_emplace(address, !is_up).first->second;
  if (std::exchange(was_up, is_up) != is_up) {
    events_.publish({.kind = is_up ? EventKind::PeerUp : EventKind::PeerDown, .name = address});
  }
}

}  // namespace kvferry::embed
