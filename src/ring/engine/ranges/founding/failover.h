// Failover: changes the ring's Ordering, and thereby moves the logs to another datacenter.
//
// A new ordering changes the shape of every range, so its voters found new logs, which ends the
// old ones (founder.h). A datacenter that cannot be reached is abandoned instead: OrderingFence
// keeps it from serving, and its nodes discard their logs when they learn of the failover.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_layout.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {

class AntiEntropy;
class OrderingFence;
struct NodeContext;

class Failover {
 public:
  /// `other_rules_hash` is as in OrderingStatus.
  Failover(NodeContext& node, LogDirectory& directory, const OrderingFence& fence,
           const AntiEntropy& anti_entropy, std::uint64_t other_rules_hash);

  /// Runs the operator's command. The error explains a refusal.
  base::Result<void> start(const std::string& datacenter, bool is_forced);

  void on_store_opened();
  OrderingStatus status() const;
  /// Whether a peer has this node's settings, apart from an `ordering_datacenter` that is
  /// overridden.
  bool tolerates(const NodeStatus& peer) const;
  /// Takes in the ordering of a peer with equal settings.
  void absorb(const Ordering& theirs);
  /// Returns to the ordering of the file, so that the node takes that of its peers.
  void forget();
  void step();

  /// Whether the abandoned datacenters have had the time to stop, so that new logs may begin.
  bool allows_founding() const;
  /// Whether a voter may lack overwrites that its datacenter acknowledged before it began to order.
  bool may_lack_unordered_writes(const LogRange& range) const;
  /// Whether this node's file has come to name another datacenter than the one that orders.
  bool is_proposed_by_file() const noexcept { return follows_file_; }
  /// Explains what a failover is waiting for, or is empty.
  std::string obstacle() const;

 private:
  const Ordering& ordering() const noexcept { return directory_.ordering(); }
  bool overrides_file() const noexcept { return ordering().generation != 0 || follows_file_; }
  bool has_ordering(NodeId id) const;
  /// Lists the datacenters in which no majority of some range is up and has this node's ordering.
  std::vector<std::string> find_unreached() const;
  /// The same, without those that the ring goes without.
  std::vector<std::string> find_awaited() const;
  base::Result<Ordering> plan(const std::string& datacenter) const;
  void adopt(Ordering next);
  void store();
  bool do_files_agree() const;
  void follow_file();
  void advance();
  void uphold_force();
  bool awaits_unordered() const;

  NodeContext& node_;
  LogDirectory& directory_;
  const OrderingFence& fence_;
  const AntiEntropy& anti_entropy_;
  const std::uint64_t other_rules_hash_;
  base::SteadyTime adopted_at_;
  bool is_forced_ = false;  // An operator has forced the present failover on this node.
  std::optional<base::SteadyTime> known_since_;  // To a majority in each datacenter.
  bool follows_file_ = false;                    // The file has changed, and proposes a failover.
  bool awaits_unordered_ = false;
  bool has_read_store_ = false;
};

}  // namespace kvferry::convergence
