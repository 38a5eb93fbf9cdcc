#include "ring/log/commit_guard.h"

#include <algorithm>

namespace kvferry::convergence::log {

void CommitGuard::enable() {
  std::optional<Provenance>& own = context_.journal.provenance();
  if (!own) {
    own.emplace();
  }
}

bool CommitGuard::refuses(const std::optional<Provenance>& theirs) const {
  const std::optional<Provenance>& own = context_.hard_state().provenance;
  return own && theirs && theirs->history.refutes(own->committed, context_.ballot) &&
         context_.tuning.has(Safeguard::KnownCommits);
}

bool CommitGuard::admits(MemberIndex from, const Heartbeat& heartbeat) {
  if (refuses(heartbeat.provenance)) {
    rival_ = from;
    return false;
  }
  // A deposed leader may lack the entry without any fork, so its heartbeat settles nothing.
  if (heartbeat.term >= context_.hard_state().term) {
    rival_.reset();
  }
  return true;
}

void CommitGuard::lead(Sequence confirmed, Sequence stable) {
  rival_.reset();
  const HardState& hard_state = context_.hard_state();
  std::optional<Provenance>& own = context_.journal.provenance();
  if (!own) {
    return;
  }
  if (own->history.find_latest(present_term()) == nullptr) {
    constexpr unsigned kDrawBits = 32;
    const std::uint64_t high = context_.draw();
    own->history.cut(context_.ballot, hard_state.position);
    own->history.begin(present_term(), (high << kDrawBits) | context_.draw());
  }
  if (hard_state.lineage.contains({hard_state.term, confirmed})) {
    note_committed(confirmed);
  }
  // A member that has stored an entry of this term has compared its own with this history.
  if (hard_state.lineage.contains({hard_state.term, stable}) && !context_.keeps_history) {
    own->history.keep_latest(kHistoryTermsMin);
  }
}

void CommitGuard::follow(const Heartbeat& heartbeat, bool is_in_step) {
  std::optional<Provenance>& own = context_.journal.provenance();
  if (!own) {
    return;
  }
  if (!heartbeat.provenance) {
    own->history = {};  // The leader's term has no id, so the old history would seem to lack it.
    return;
  }
  own->history = heartbeat.provenance->history;
  const Span& committed = heartbeat.provenance->committed;
  const Position& position = context_.hard_state().position;
  if (is_in_step && committed.name == present_term() && position.term == heartbeat.term) {
    note_committed(std::min(committed.last, position.sequence));
  }
}

void CommitGuard::note_committed(Sequence sequence) {
  if (context_.journal.note_committed(present_term(), sequence)) {
    committed_at_ = context_.now;
  }
}

void CommitGuard::step() {
  // The delay keeps this write out of the way of requests that follow each other.
  const bool is_due =
      context_.is_stopping || context_.now - committed_at_ >= context_.tuning.election_timeout;
  if (is_due && context_.journal.has_unsaved_commit()) {
    context_.journal.edit();
  }
}

}  // namespace kvferry::convergence::log
