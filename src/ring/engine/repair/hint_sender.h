// HintSender: tells replicas which keys they have missed, so that they need not wait for a round.
// A hint names a key and a version, and the replica then copies the value itself. A round is the
// periodic comparison of all keys with one peer.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct NodeContext;

inline constexpr std::size_t kHintsPerMessage = 1024;
/// A write that a read has overtaken usually arrives within this time.
inline constexpr base::Millis kReadRepairDelay{100};

class HintSender {
 public:
  explicit HintSender(NodeContext& node);

  /// Remembers a write that `replica` has not confirmed.
  void add(NodeId replica, std::span<const std::string> keys, const Version& version);
  /// A read has found `replica` behind. This hint is sent once, and is not stored.
  void add_read_repair(NodeId replica, Record record);

  /// Delivers the stored hints of every replica that is up.
  void step();
  /// It is false if the last step found no hints, and none has been stored since.
  bool may_have_hints() const;
  /// Drops expired hints, and lets replicas that refused a message be tried again. It runs once a
  /// second.
  void tick();
  /// Drops the stored hints for all nodes.
  void forget_all();

  bool repairs_reads() const noexcept { return repairs_reads_; }
  void set_read_repair(bool is_on) noexcept { repairs_reads_ = is_on; }

 private:
  void deliver(NodeId replica, const std::string& name);
  void send_read_repairs();

  NodeContext& node_;
  std::optional<std::uint64_t> empty_at_;  // HintCounters::stored when all queues were empty.
  std::set<NodeId> busy_;                  // A message is on its way to these.
  std::set<NodeId> resting_;               // These have refused one, and get the next after tick().
  std::map<NodeId, std::vector<Record>> read_repairs_;
  bool repairs_reads_;
};

}  // namespace kvferry::convergence
