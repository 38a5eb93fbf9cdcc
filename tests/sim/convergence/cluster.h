// Cluster: the machines of one run, their network, and what discovery reports about them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/convergence/machine.h"

namespace kvferry::convergence::sim {

/// Settings whose times are short enough for many rounds and purges in a few simulated seconds.
Settings fast_settings();

struct Layout {
  /// For each datacenter and rack, the number of nodes.
  std::vector<std::vector<std::size_t>> datacenters{{1, 1, 1}};
  Settings settings = fast_settings();
  /// Records and the node's state survive a restart of the node, as they do in Redis.
  bool keeps_records = true;
  std::size_t piece_bytes = 0;  // These four are as in StoreServer.
  base::Micros piece_time{};
  double split_chance = 0;
  std::size_t note_bytes = 0;
  bool stores_reorder = false;
  base::Micros sync_time{};             // As in StoreServer.
  std::size_t members_max = 6;          // No node joins a ring of this size.
  bool are_stores_nearly_full = false;  // Their tombstones then need an urgent purge.
  bool are_caches = false;              // The stores report that they are volatile.
  bool has_databases = false;    // The keys are spread over kDatabases, which clients often flush.
  bool has_even_tokens = false;  // Otherwise they are random.
};

class Cluster {
 public:
  /// Creates the machines without starting them.
  Cluster(Run& run, Layout layout);

  const Layout& layout() const noexcept { return layout_; }
  Fabric& fabric() noexcept { return fabric_; }
  Ledger& ledger() noexcept { return ledger_; }
  Machine& machine(std::size_t index) { return machines_.at(index); }
  /// The machines that are neither retired nor outsiders.
  std::vector<Machine*> members();
  Machine& any_member();
  /// The running member that leads the latest term of the first range, or null.
  Machine* leader();
  std::size_t rack_count(std::size_t datacenter);
  /// The members that should have `key`.
  std::vector<Machine*> owners_of(const std::string& key);

  /// The token 0 stands for a random one.
  Machine& add_machine(std::size_t datacenter, const std::string& rack, std::uint32_t token = 0);
  void start(Machine& machine);
  void kill(Machine& machine, bool notifies_peers = true);
  /// Restarts the store server with `image`.
  void restart_store(Machine& machine, StoreImage image);
  /// Lets discovery update a node's ring. It wrongly leaves out `omitted`, unless that is null.
  void announce(Machine& machine, const Machine* omitted = nullptr);

  /// Whether the ring should have logs, by the settings of its members.
  bool expects_logs();
  /// Whether all members have been seen to use logs, now or earlier.
  bool has_switched_to_logs();
  /// Whether the promises still hold if this machine's store loses data now.
  bool may_lose_data(const Machine& machine);
  /// Not set in a run with failovers, whose clients cannot tell which datacenter orders.
  std::optional<std::size_t> ordering_datacenter = 0;
  /// Set while a node joins, leaves or is removed.
  const Machine* changing_member = nullptr;
  bool has_planned_change = false;  // That member's change is no mistake, and ends by itself.
  /// Set while a mistake may have cost a replica that the other checks do not know of.
  bool forbids_data_loss = false;
  /// A node cannot tell that a restarted store has kept its data. If that concerns a majority, the
  /// next log merges the replicas, which may revive part of a failed write.
  bool has_restarted_majority = false;
  bool has_had_full_store = false;

 private:
  RingDescription describe_ring(const Machine& self, const Machine* omitted) const;

  Run& run_;
  Layout layout_;
  Fabric fabric_;
  Ledger ledger_;
  bool has_adopted_ = false;
  bool has_switched_to_logs_ = false;
  std::deque<Machine> machines_;
  std::vector<std::unique_ptr<Process>> processes_;
};

}  // namespace kvferry::convergence::sim
