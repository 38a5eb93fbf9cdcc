#include "convergence/log/follower.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

LeaderNews Follower::news() const {
  const Marks& marks = context_.marks();
  return {.leader = context_.group.members[leader_].id,
          .position = {marks.term, is_in_step_ ? marks.position.sequence : 0}};
}

std::optional<Position> Follower::received() const {
  if (copier_) {
    return copier_->received();
  }
  return is_in_step_ ? std::optional(context_.marks().position) : std::nullopt;
}

void Follower::join() {
  is_in_step_ = true;
  stored_ = 0;
  pending_.clear();
  pending_.push_back({context_.journal.save(), context_.marks().position.sequence});
}

void Follower::on_message(const Heartbeat& heartbeat) {
  const Marks& marks = context_.marks();
  const bool is_contained =
      context_.journal.tail().last() == marks.position &&
      (heartbeat.lineage.contains(marks.position) || !context_.tuning.has(Safeguard::Rollback));
  if (copier_) {
    copier_->on_heartbeat(heartbeat.oldest);
  } else if (marks.standing != Standing::Current || !is_contained ||
             marks.position.sequence < heartbeat.oldest) {
    is_in_step_ = false;
    pending_.clear();
    copier_.emplace(context_, leader_, heartbeat.lineage);
  } else if (!is_in_step_) {
    join();
  }
  round_ = std::max(round_, heartbeat.round);
  const std::optional<Position> last = received();
  has_gap_ = has_gap_ || (last && last->sequence < heartbeat.sent);
  owes_reply_ = true;
  context_.outbox.send(context_.id(), news());
}

void Follower::on_message(Append&& append) {
  round_ = std::max(round_, append.round);
  const std::optional<Position> last = received();
  if (!last) {
    return;
  }
  std::vector<Entry>& entries = append.entries;
  std::erase_if(entries,
                [&](const Entry& entry) { return entry.position.sequence <= last->sequence; });
  // The next heartbeat reveals a gap. Reporting it for each Append would repeat entries many times.
  if (entries.empty() || entries.front().position.sequence != last->sequence + 1 ||
      entries.front().position.term < last->term) {
    return;
  }
  if (copier_) {
    copier_->on_entries(std::move(entries));
  } else {
    const Ticket ticket = context_.journal.follow(std::move(entries));
    pending_.push_back({ticket, context_.marks().position.sequence});
  }
}

void Follower::on_message(const PositionReply& reply) {
  if (copier_) {
    copier_->on_position(reply);
  }
}

void Follower::on_stored(Ticket ticket, const StorageResult& result) {
  if (copier_) {
    copier_->on_stored(ticket, result);
  }
}

void Follower::on_copied(bool is_done) {
  if (copier_) {
    copier_->on_copied(is_done);
  }
}

/// If this voter and the leader are a majority, its own node need not wait for the leader's answer.
void Follower::note_stored(Sequence sequence) {
  const Tail& tail = context_.journal.tail();
  const Sequence before = std::max(std::exchange(stored_, sequence), tail.base().sequence);
  if (context_.group.majority() > 2 || !context_.group.is_voter(context_.self)) {
    return;
  }
  for (Sequence each = sequence; each > before; --each) {
    const Entry& entry = tail.at(each);
    if (entry.position.term != context_.marks().term) {
      break;
    }
    if (entry.submission.coordinator == context_.id() && !entry.needs_other_datacenters) {
      context_.outbox.send(
          context_.id(),
          Answer{.number = entry.submission.number, .news = news(), .replies = entry.replies});
    }
  }
}

void Follower::step() {
  if (copier_ && copier_->step()) {
    copier_.reset();
    has_gap_ = true;  // The copier may have dropped entries.
    join();
  }
  for (; !pending_.empty() && context_.journal.is_stored(pending_.front().ticket);
       pending_.pop_front()) {
    note_stored(pending_.front().sequence);
  }
  Tail& tail = context_.journal.tail();
  tail.trim(context_.tuning.tail_bytes_max, copier_ ? tail.last().sequence : stored_);

  const std::optional<Position> last = received();
  const Progress progress{
      .term = context_.marks().term,
      .round = round_,
      .received = last ? last->sequence : 0,
      .stored = copier_ && last ? copier_->replayed() : (last ? stored_ : 0),
      .wants_entries = last.has_value(),
      .has_gap = std::exchange(has_gap_, false),
      .confirms = is_in_step_ || !context_.tuning.has(Safeguard::NoConfirmingWhileCopying),
      .may_lead = is_in_step_ && context_.may_lead};
  const auto news_of = [](const Progress& one) {
    return std::tie(one.round, one.stored, one.wants_entries, one.confirms, one.may_lead);
  };
  if (std::exchange(owes_reply_, false) || progress.has_gap ||
      news_of(progress) != news_of(reported_)) {
    reported_ = progress;
    context_.send(leader_, progress);
  }
}

}  // namespace kvferry::convergence::log
