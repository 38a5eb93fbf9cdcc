#include "ring/log/progress_tracker.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

ProgressTracker::ProgressTracker(Context& context)
    : context_(context),
      tracker_(context.group.members.size(), Progress{.heard_at = context.now}) {}

void ProgressTracker::on_progress(MemberIndex from, const Progress& progress) {
  if (progress.received > context_.journal.tail().last().sequence ||
      progress.stored > progress.received || progress.round > round_) {
    return;
  }
  Progress& feed = tracker_[from];
  const base::SteadyTime now = context_.now;
  if (!progress.may_lead || feed.is_lagging) {
    feed.fit_since.reset();
  } else if (!feed.fit_since) {
    feed.fit_since = now;
  }
  feed.heard_at = now;
  if (context_.group.is_voter(from)) {
    context_.discarded =
        std::max(context_.discarded, std::min(progress.discarded, progress.stored));
  }
  if (progress.confirms) {
    feed.confirmed = std::max(feed.confirmed, progress.stored);
    feed.skipped = progress.skipped;
    feed.confirmed_round = std::max(feed.confirmed_round, progress.round);
  }
  const bool starts_again = progress.has_gap || !feed.wants_entries;
  context_.counters.log_gaps += progress.has_gap && feed.wants_entries ? 1 : 0;
  feed.wants_entries = progress.wants_entries;
  feed.sent = starts_again ? progress.received : std::max(feed.sent, progress.received);
  feed.stored = starts_again ? progress.stored : std::max(feed.stored, progress.stored);
}

void ProgressTracker::await(Sequence sequence, std::optional<MemberIndex> home, bool is_bulk) {
  // Voters that are further ahead go first, so one that stalls is soon passed over.
  const auto rank = [&](MemberIndex seat) {
    return std::tuple(keeps_up(seat), seat == home, tracker_[seat].confirmed, seat);
  };
  for (MemberIndex seat = 0; seat < tracker_.size(); ++seat) {
    std::size_t before = 0;
    for (MemberIndex other = 0; is_bulk && other < tracker_.size(); ++other) {
      before +=
          context_.group.is_voter(other) && (other == context_.self || rank(other) > rank(seat))
              ? 1U
              : 0U;
    }
    tracker_[seat].awaited = before < context_.group.majority() ? sequence : tracker_[seat].awaited;
  }
}

void ProgressTracker::step(Sequence committed) {
  is_holding_back_ = false;
  // Reads that arrive during a round share the next one.
  if (wants_round_ && confirmed_round() == round_) {
    wants_round_ = false;
    ++round_;
  }
  const Sequence last = context_.journal.tail().last().sequence;
  for (MemberIndex seat = 0; seat < tracker_.size(); ++seat) {
    if (seat != context_.self) {
      feed(seat, tracker_[seat], context_.group.is_voter(seat) ? last : committed);
    }
  }
}

bool ProgressTracker::keeps_up(MemberIndex seat) const {
  const Progress& feed = tracker_[seat];
  return !feed.is_lagging && context_.now - feed.heard_at <= context_.tuning.election_timeout;
}

void ProgressTracker::feed(MemberIndex seat, Progress& feed, Sequence last) {
  const Tail& tail = context_.journal.tail();
  const Tuning& tuning = context_.tuning;
  const base::SteadyTime now = context_.now;
  if (!keeps_up(seat)) {
    feed.fit_since.reset();
  }
  Append append{.term = context_.hard_state().term, .round = round_, .stable = stable()};
  const bool is_held =
      feed.awaited <= feed.sent && feed.sent < last && now - feed.sent_at < tuning.spare_interval;
  is_holding_back_ = is_holding_back_ || is_held;
  while (!is_held && feed.wants_entries && std::min(feed.sent, feed.stored) >= tail.oldest() &&
         feed.sent < last &&
         tail.bytes_after(feed.stored) - tail.bytes_after(feed.sent) < tuning.window_bytes_max) {
    append.entries.push_back(tail.at(++feed.sent));
    feed.sent_at = now;
  }
  const bool owes_round = std::exchange(feed.sent_round, round_) != round_;
  if (!append.entries.empty() || (owes_round && context_.group.is_voter(seat))) {
    context_.send(seat, std::move(append));
  }
  if (now >= feed.heartbeat_at) {
    feed.heartbeat_at = now + tuning.heartbeat_interval;
    feed.is_lagging = feed.confirmed < std::exchange(feed.due, last);
    context_.send(seat, Heartbeat{.term = context_.hard_state().term,
                                  .round = round_,
                                  .lineage = context_.hard_state().lineage,
                                  .oldest = tail.oldest(),
                                  .sent = feed.sent,
                                  .last = tail.last(),
                                  .time = context_.hard_state().time,
                                  .stable = stable()});
  }
}

template <typename Value>
Value ProgressTracker::majority_of(Value Progress::* member, Value own) const {
  const std::vector<Member>& members = context_.group.members;
  const auto value_of = [&](MemberIndex seat) {
    return seat == context_.self ? own : tracker_[seat].*member;
  };
  const std::size_t needed = context_.group.majority();
  Value highest{};
  for (MemberIndex seat = 0; seat < members.size(); ++seat) {
    std::size_t reached = 0;
    for (MemberIndex other = 0; other < members.size(); ++other) {
      reached += context_.group.is_voter(other) && value_of(other) >= value_of(seat) ? 1U : 0U;
    }
    highest = reached >= needed ? std::max(highest, value_of(seat)) : highest;
  }
  return highest;
}

Sequence ProgressTracker::confirmed() const {
  return majority_of(&Progress::confirmed, context_.journal.tail().last().sequence);
}

Sequence ProgressTracker::stable() const {
  Sequence lowest = context_.journal.tail().last().sequence;
  for (MemberIndex seat = 0; seat < tracker_.size(); ++seat) {
    lowest = seat == context_.self ? lowest : std::min(lowest, tracker_[seat].stored);
  }
  return lowest;
}

bool ProgressTracker::is_stored_in(std::uint32_t datacenter, Sequence sequence) const {
  std::size_t count = 0;
  for (MemberIndex seat = 0; seat < tracker_.size(); ++seat) {
    const Progress& feed = tracker_[seat];
    const bool has_it =
        seat == context_.self || (feed.skipped < sequence && sequence <= feed.confirmed);
    count += has_it && context_.group.members[seat].datacenter == datacenter ? 1U : 0U;
  }
  return count > context_.group.size_of(datacenter) / 2;
}

Round ProgressTracker::confirmed_round() const {
  return majority_of(&Progress::confirmed_round, round_);
}

bool ProgressTracker::has_majority() const {
  const base::SteadyTime now = context_.now;
  return now - majority_of(&Progress::heard_at, now) <= context_.tuning.election_timeout;
}

}  // namespace kvferry::convergence::log
