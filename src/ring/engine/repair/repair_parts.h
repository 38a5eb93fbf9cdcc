// RepairParts: the node's replica, and the jobs that keep it equal to the others.
// RepairHost: all that they need from the parts above them.
//
// Threads:  one.
// Lifetime: `node` and `host` must outlive it.
#pragma once

#include <string>
#include <string_view>

#include "core/base/result.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/handover.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/repair/sweeper.h"
#include "ring/engine/state/shared_state.h"

namespace kvferry::convergence {

class RepairHost {
 public:
  /// A key has changed outside the logs.
  virtual void on_unordered_write(const std::string& key, const Version& before,
                                  const Version& after) = 0;
  /// Asks the members to take this node out, because it has handed over all its keys.
  virtual base::Result<void> request_departure() = 0;

  /// Whether the ring orders its writes in logs.
  virtual bool has_logs() const = 0;
  /// Whether each own range has a leader, and this node has all but its latest entries.
  virtual bool are_logs_up_to_date() const = 0;
  /// Whether this node leads that log in that term.
  virtual bool leads(const LeaderTerm& term) const = 0;
  /// Whether the owner is a current replica of the range's log, or the ring has no logs.
  virtual bool follows_log(NodeId owner, const Range& range) const = 0;
  /// Whether repair may install a version that a log has given. Otherwise only its leader supplies
  /// one, so that a version that was rolled back cannot spread.
  virtual bool may_install_logged(std::string_view key, RepairCause cause, bool is_recovery) = 0;
  /// Forgets the logs of places that this node hands over. Returns false while one still runs.
  virtual bool release_logs(const PlaceSet& places) = 0;

 protected:
  ~RepairHost() = default;
};

struct RepairParts {
  RepairParts(SharedState& node_in, RepairHost& host_in) : node(node_in), host(host_in) {}

  SharedState& node;
  RepairHost& host;

  LocalReplica replica{*this};
  Puller puller{*this};
  HintSender hint_sender{node};
  AntiEntropy anti_entropy{*this};
  Recovery recovery{*this};
  Handover handover{*this};
  Sweeper sweeper{*this};
};

}  // namespace kvferry::convergence
