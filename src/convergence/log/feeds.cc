#include "convergence/log/feeds.h"

#include <algorithm>
#include <utility>

namespace kvferry::convergence::log {

Feeds::Feeds(Context& context)
    : context_(context),
      feeds_(context.group.members.size(), Feed{.heard_at = context.now.steady}) {}

void Feeds::on_progress(Seat from, const Progress& progress) {
  if (progress.received > context_.journal.tail().last().sequence ||
      progress.stored > progress.received || progress.round > round_) {
    return;
  }
  Feed& feed = feeds_[from];
  const base::SteadyTime now = context_.now.steady;
  if (!progress.may_lead || feed.is_lagging) {
    feed.fit_since.reset();
  } else if (!feed.fit_since) {
    feed.fit_since = now;
  }
  feed.heard_at = now;
  if (progress.confirms) {
    feed.confirmed = std::max(feed.confirmed, progress.stored);
    feed.confirmed_round = std::max(feed.confirmed_round, progress.round);
  }
  const bool starts_again = progress.has_gap || !feed.wants_entries;
  context_.counters.gaps += progress.has_gap && feed.wants_entries ? 1 : 0;
  feed.wants_entries = progress.wants_entries;
  feed.sent = starts_again ? progress.received : std::max(feed.sent, progress.received);
  feed.stored = starts_again ? progress.stored : std::max(feed.stored, progress.stored);
}

void Feeds::step() {
  round_ += std::exchange(wants_round_, false) ? 1U : 0U;
  for (Seat seat = 0; seat < feeds_.size(); ++seat) {
    if (seat != context_.self) {
      feed(seat, feeds_[seat]);
    }
  }
}

void Feeds::feed(Seat seat, Feed& feed) {
  const Tail& tail = context_.journal.tail();
  const Tuning& tuning = context_.tuning;
  const base::SteadyTime now = context_.now.steady;
  if (feed.is_lagging || now - feed.heard_at > tuning.election_timeout) {
    feed.fit_since.reset();
  }
  Append append{.term = context_.marks().term, .round = round_};
  while (feed.wants_entries && std::min(feed.sent, feed.stored) >= tail.base().sequence &&
         feed.sent < tail.last().sequence &&
         tail.bytes_after(feed.stored) - tail.bytes_after(feed.sent) < tuning.window_bytes_max) {
    append.entries.push_back(tail.at(++feed.sent));
  }
  const bool owes_round = std::exchange(feed.sent_round, round_) != round_;
  if (!append.entries.empty() || (owes_round && context_.group.is_voter(seat))) {
    context_.send(seat, std::move(append));
  }
  if (now >= feed.heartbeat_at) {
    feed.heartbeat_at = now + tuning.heartbeat_interval;
    feed.is_lagging = feed.confirmed < std::exchange(feed.due, tail.last().sequence);
    context_.send(seat, Heartbeat{.term = context_.marks().term,
                                  .round = round_,
                                  .lineage = context_.marks().lineage,
                                  .oldest = tail.base().sequence,
                                  .sent = feed.sent});
  }
}

template <typename Value>
Value Feeds::majority_of(std::uint32_t datacenter, Value Feed::* member, Value own) const {
  const std::vector<Member>& members = context_.group.members;
  const auto value_of = [&](Seat seat) {
    return seat == context_.self ? own : feeds_[seat].*member;
  };
  const std::size_t needed = (context_.group.size_of(datacenter) / 2) + 1;
  Value highest{};
  for (Seat seat = 0; seat < members.size(); ++seat) {
    std::size_t reached = 0;
    for (Seat other = 0; other < members.size(); ++other) {
      const bool counts = members[other].datacenter == datacenter;
      reached += counts && value_of(other) >= value_of(seat) ? 1U : 0U;
    }
    highest = reached >= needed ? std::max(highest, value_of(seat)) : highest;
  }
  return highest;
}

Sequence Feeds::stored_in(std::uint32_t datacenter) const {
  return majority_of(datacenter, &Feed::confirmed, context_.journal.tail().last().sequence);
}

Round Feeds::confirmed_round() const {
  return majority_of(context_.group.ordering_datacenter, &Feed::confirmed_round, round_);
}

bool Feeds::has_majority() const {
  const base::SteadyTime now = context_.now.steady;
  return now - majority_of(context_.group.ordering_datacenter, &Feed::heard_at, now) <=
         context_.tuning.election_timeout;
}

}  // namespace kvferry::convergence::log
