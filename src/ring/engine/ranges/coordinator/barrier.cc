#include "ring/engine/ranges/coordinator/barrier.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "ring/engine/state/node_context.h"
#include "ring/engine/state/validation.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

namespace {

struct Barrier {
  void record(std::size_t owner, const ReadReply* reply) {
    const bool is_sound = reply != nullptr && reply->keys.size() == highest.size();
    tally.record(owner, is_sound ? reply->vote : Vote{});
    if (!done) {
      return;
    }
    for (std::size_t i = 0; is_sound && reply->vote.is_granted() && i < highest.size(); ++i) {
      highest[i].version = std::max(highest[i].version, reply->keys[i].version);
    }
    if (is_dc_one ? tally.is_complete() : tally.has_quorum()) {
      std::erase_if(highest, [this](const Record& one) {
        return one.version.is_logged() || one.version.stamp <= settled;
      });
      std::exchange(done, {})(std::move(highest));
    } else if (!is_dc_one && !tally.is_possible()) {
      std::exchange(done, {})(std::nullopt);
    }
  }

  std::shared_ptr<const Layout> layout;
  QuorumTally tally;
  Stamp settled;
  bool is_dc_one;
  base::Callback<void(std::optional<std::vector<Record>>&&)> done;
  std::vector<Record> highest{};
};

}  // namespace

void find_unordered_writes(NodeContext& node, std::vector<std::string> keys,
                           ring::Consistency level, DatacenterSet datacenters,
                           base::Callback<void(std::optional<std::vector<Record>>&&)> done) {
  KVF_AUDIT(are_distinct_keys(keys) && node.layout().common_range(keys) != nullptr);
  const Range& range = node.layout().range_of(keys.front());
  const Demand demand{.datacenters = datacenters};
  const auto barrier =
      std::make_shared<Barrier>(Barrier{.layout = node.roster.layout(),
                                        .tally = QuorumTally(range, demand),
                                        .settled = node.settled(),
                                        .is_dc_one = level == ring::Consistency::DcOne,
                                        .done = std::move(done)});
  for (const std::string& key : keys) {
    barrier->highest.push_back({.key = key});
  }
  const Read request{.keys = std::move(keys)};
  for (std::size_t i = 0; i < range.owners.size(); ++i) {
    const Owner& owner = range.owners[i];
    if (barrier->is_dc_one ? i == 0 && node.peers.is_responsive(owner.id)
                           : demand.includes(owner.datacenter)) {
      node.messenger.call(owner.id, request,
                          [barrier, i](const ReadReply* reply) { barrier->record(i, reply); });
    } else {
      barrier->record(i, nullptr);
    }
  }
}

}  // namespace kvferry::convergence
