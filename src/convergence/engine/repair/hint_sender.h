// HintSender: tells replicas which keys they have missed, so that they need not wait for a round.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "convergence/model/version.h"

namespace kvferry::convergence {

struct Node;

inline constexpr std::size_t kHintsPerMessage = 1024;
/// A write that a read has overtaken usually arrives within this time.
inline constexpr base::Millis kReadRepairDelay{100};

class HintSender {
 public:
  explicit HintSender(Node& node);

  /// Remembers a write that `replica` has not confirmed.
  void add(NodeId replica, std::span<const std::string> keys, const Version& version);
  /// A read has found `replica` behind. This hint is sent once, and is not stored.
  void add_read_repair(NodeId replica, Record record);

  /// Delivers the stored hints of every replica that is up.
  void step();
  void tick();
  void forget_all();

  bool repairs_reads() const noexcept { return repairs_reads_; }
  void set_read_repair(bool is_on) noexcept { repairs_reads_ = is_on; }

 private:
  void deliver(NodeId replica, const std::string& name);
  void send_read_repairs();

  Node& node_;
  std::set<NodeId> busy_;     // A message is on its way to these.
  std::set<NodeId> resting_;  // These have refused one, and get the next after tick().
  std::map<NodeId, std::vector<Record>> read_repairs_;
  bool repairs_reads_;
};

}  // namespace kvferry::convergence
