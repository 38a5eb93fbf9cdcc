// How RangeLogs announces the histories of its replicas, and the replicas that have other ones.
#include <algorithm>
#include <utility>

#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

NodeId RangeLogs::find_rival(const LogRange& range, const RangeStatus& status) const {
  const RangeReplica* const replica = find(status.config.ballot);
  if (replica != nullptr && replica->log().rival() != 0) {
    return replica->log().rival();
  }
  const auto founder = founders_.find(range.shape);
  return founder == founders_.end() ? 0 : founder->second->rival();
}

void RangeLogs::set_rivals(std::map<std::uint64_t, NodeId> rivals) {
  for (const auto& [shape, rival] : rivals) {
    if (!rivals_.contains(shape)) {
      node_.log(
          base::LogLevel::Error,
          "another replica of a range has a different history, so this one keeps its data "
          "and does not follow it; see `kvferry ring status`",
          {{"range", name_of(layout()->find(shape)->range->places)}, {"node", node_.name(rival)}});
    }
  }
  if (rivals != rivals_) {
    rivals_ = std::move(rivals);
    node_.announce();
  }
}

NodeId RangeLogs::rival_of(NodeId id, const LogRange& range) const {
  if (id != node_.self()) {
    const RangeTail* const tail = directory_.tail_of(id, range);
    return tail == nullptr ? 0 : tail->rival;
  }
  const auto found = rivals_.find(range.shape);
  return found == rivals_.end() ? 0 : found->second;
}

std::vector<RangeTail> RangeLogs::tails() const {
  std::vector<RangeTail> tails;
  for (const RangeStatus& status : directory_.own_statuses()) {
    const auto rival = rivals_.find(status.config.shape);
    RangeTail& tail = tails.emplace_back(RangeTail{
        .shape = status.config.shape, .rival = rival == rivals_.end() ? 0 : rival->second});
    if (const RangeReplica* const replica = find(status.config.ballot)) {
      const std::optional<log::Provenance>& provenance = replica->log().hard_state().provenance;
      tail.history = provenance ? encode(provenance->history) : "";
    }
  }
  return tails;
}

bool RangeLogs::choose() {
  bool has_chosen = false;
  for (const LogRange& range : layout()->ranges) {
    const auto has_rival = [&](const Owner& owner) { return rival_of(owner.id, range) != 0; };
    const auto founder = founders_.find(range.shape);
    const RangeStatus* const own = directory_.status_of(node_.self(), range);
    if (founder != founders_.end() && own != nullptr && own->is_current &&
        std::ranges::any_of(range.members, has_rival)) {
      founder->second->choose();
      has_chosen = true;
    }
  }
  node_.wake();
  return has_chosen;
}

bool RangeLogs::has_unsaved_commit() const {
  return std::ranges::any_of(replicas_, [](const auto& one) {
    return one.second->is_running() && one.second->log().has_unsaved_commit();
  });
}

}  // namespace kvferry::convergence
