#include "ring/members/store_marks.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::members {

Finding find_mark(const Stamp& mark, std::uint32_t process, const std::vector<Stamp>& earlier) {
  if (mark.is_zero()) {
    return Finding::Unmarked;
  }
  if (mark.origin == process) {
    return Finding::Has;
  }
  const auto last = std::ranges::find(earlier, mark.origin, &Stamp::origin);
  if (last == earlier.end()) {
    const bool is_forgotten = earlier.size() >= kTracedProcessesMax && mark < earlier.front();
    return is_forgotten ? Finding::Has : Finding::Lacks;
  }
  if (last->time >= mark.time) {
    return Finding::Has;
  }
  return *last == earlier.back() ? Finding::Behind : Finding::Lacks;
}

bool StoreMarks::is_latest(const NodeState& stored) const {
  if (saved_.stamp.is_zero() || !context_.settings.has(Safeguard::StoreMarks)) {
    return true;
  }
  if (!stored.trace || stored.trace->own.empty()) {
    return false;
  }
  const Stamp& last = stored.trace->own.back();
  return last.origin == process_ && last.time >= saved_.stamp.time;
}

bool StoreMarks::on_store_opened(const NodeState* stored, bool is_intact) {
  const bool is_first = process_ == 0;
  process_ = context_.host.next_stamp({}).origin;
  if (is_intact && !is_first) {
    return false;
  }
  saved_ = {};
  intact_incarnation_ = {};
  earlier_.clear();
  if (stored == nullptr) {
    return true;
  }
  // Copy the store's incarnation (a stamp that changes with each loss of data) now, although the
  // engine loads the whole stored state later. The check for a restored or cloned store needs the
  // incarnation, and must run before any peer uses the store.
  context_.facts.incarnation = stored->incarnation;
  intact_incarnation_ = is_intact && !stored->complete.empty() ? stored->incarnation : Stamp();
  const StoreTrace trace = stored->trace.value_or(StoreTrace());
  for (const Stamp& mark : trace.own) {
    // Advance the clock past each stored mark (timestamp), because find_mark() relies on the marks
    // of one store increasing.
    context_.host.next_stamp(mark);
    if (mark.origin != process_) {
      earlier_.push_back(mark);
    }
  }
  if (earlier_.size() > kTracedProcessesMax) {
    earlier_.erase(earlier_.begin(), earlier_.end() - kTracedProcessesMax);
  }
  set_seen(trace.seen);
  return true;
}

void StoreMarks::set_seen(const std::vector<PeerMark>& marks) {
  seen_.clear();
  for (const PeerMark& peer : marks) {
    seen_[peer.node] = peer.mark;
  }
}

std::vector<PeerMark> StoreMarks::list_seen() const {
  std::vector<PeerMark> marks;
  marks.reserve(seen_.size());
  for (const auto& [node, mark] : seen_) {
    marks.push_back({node, mark});
  }
  return marks;
}

StoreTrace StoreMarks::next_trace() {
  StoreTrace trace{.own = earlier_, .seen = list_seen()};
  trace.own.push_back(context_.host.next_stamp({}));
  return trace;
}

bool StoreMarks::note(NodeId member, const Mark& mark) {
  return !mark.stamp.is_zero() &&
         std::exchange(seen_[member], mark).stamp.origin != mark.stamp.origin;
}

bool StoreMarks::is_intact() const noexcept {
  return !intact_incarnation_.is_zero() && intact_incarnation_ == context_.facts.incarnation;
}

/// If a new host has replaced `member` since this node last heard of a save of that member's state,
/// the remembered timestamp (mark) describes the former host's store, and is ignored.
Mark StoreMarks::seen_of(NodeId member) const {
  const ListedMember* const listed = context_.list().find(member);
  const auto seen = seen_.find(member);
  const bool is_valid =
      listed != nullptr && seen != seen_.end() && seen->second.incarnation >= listed->incarnation;
  return is_valid ? seen->second : Mark();
}

/// Returns the timestamp (mark) of the last save of the sender's state that this node knows of, or
/// no mark if another host has replaced the sender. The remembered mark may then be the
/// successor's, which the sender's store lacks, so the sender would be refused as a restored
/// snapshot. It would then never receive the member list that tells it of the replacement.
Mark StoreMarks::seen_of(const Hello& hello) const {
  const ListedMember* const listed = context_.list().find(id_of(hello.entry));
  const bool has_place = listed != nullptr && listed->address == hello.held_address;
  return has_place ? seen_of(listed->id) : Mark();
}

}  // namespace kvferry::convergence::members
