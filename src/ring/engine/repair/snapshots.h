// Snapshots: the copies of large values that this node's store keeps for the fetches of its peers.
//
// The store frees a snapshot with its last piece. This class frees those whose receiver has given
// up, is down, or has stopped asking. A backup frees its own, because it reads them in turn.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct NodeContext;

class Snapshots {
 public:
  explicit Snapshots(NodeContext& node) noexcept : node_(node) {}

  /// The receiver has asked for the piece at `cursor`, and gets one that names `next`.
  void on_piece(NodeId receiver, const std::string& key, std::string_view cursor,
                const std::string& next);
  /// Frees the receiver's snapshots of one key, or of all.
  void release(NodeId receiver, std::optional<std::string_view> key = {});
  void tick();

 private:
  struct Snapshot {
    NodeId receiver = 0;
    std::string key{};
    std::string cursor{};
    base::SteadyTime asked_at{};  // When the receiver last asked for a piece of any snapshot.
  };

  template <typename Predicate>
  void release_if(Predicate is_unused);

  NodeContext& node_;
  std::vector<Snapshot> open_;
};

}  // namespace kvferry::convergence
