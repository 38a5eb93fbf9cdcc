#include "ring/log/progress_tracker.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence::log {
namespace {

/// Whether the follower is a voter that has every entry known to be committed. Such a voter is
/// exempt from the limit on the bytes that are sent but not yet stored. If it cannot replay an
/// entry, it fetches the entry's keys from the leader, and their values may include later entries.
/// It then stores nothing until those later entries arrive (see Follower::must_stay_current()), so
/// the limit would block it forever. The exemption is bounded, because the leader limits the total
/// size of the uncommitted entries.
bool may_await_entries(const Context& context, MemberIndex index,
                       const FollowerProgress& follower) {
  const auto& provenance = context.hard_state().provenance;
  return provenance && context.group.is_voter(index) && follower.confirms &&
         (provenance->committed.name.ballot != context.ballot ||
          provenance->committed.last <= follower.stored);
}

/// A follower stores at most one window with each sync. With a fixed window, a slow disk could
/// hardly catch up under load.
std::size_t widened_window(const Context& context) {
  constexpr base::Millis kSaveTimePerWindow{50};
  constexpr std::int64_t kWindowsMax = 8;
  const base::Millis save_time = context.outbox.timeouts().slowest_save_time(context.now);
  return context.tuning.window_bytes_max *
         static_cast<std::size_t>(std::min(1 + (save_time / kSaveTimePerWindow), kWindowsMax));
}

}  // namespace

ProgressTracker::ProgressTracker(Context& context)
    : context_(context),
      followers_(context.group.members.size(), FollowerProgress{.heard_at = context.now}) {
  for (const Member& member : context.group.members) {
    if (member.datacenter != context.group.ordering_datacenter &&
        std::ranges::count(sites_, member.datacenter, &SiteFeed::datacenter) == 0) {
      sites_.emplace_back(context, followers_, member.datacenter);
    }
  }
}

void ProgressTracker::on_progress(MemberIndex from, const Progress& progress) {
  // Ignore a report that names an entry or a round that this leader has not created yet. Accepting
  // the report would count that entry or round as confirmed in advance.
  if (progress.received > context_.journal.tail().last().sequence ||
      progress.stored > progress.received || progress.round > round_) {
    return;
  }
  FollowerProgress& follower = followers_[from];
  const base::SteadyTime now = context_.now;
  if (!progress.may_lead || follower.is_lagging) {
    follower.fit_since.reset();
  } else if (!follower.fit_since) {
    follower.fit_since = now;
  }
  follower.heard_at = now;
  if (context_.group.is_voter(from)) {
    context_.discarded =
        std::max(context_.discarded, std::min(progress.discarded, progress.stored));
  }
  // A follower that is resynchronizing its keys from the leader sends reports so that it keeps
  // receiving entries. Such a report normally has `confirms` unset, and then does not count toward
  // a majority.
  if (progress.confirms) {
    follower.confirmed = std::max(follower.confirmed, progress.stored);
    follower.skipped = progress.skipped;
    follower.confirmed_round = std::max(follower.confirmed_round, progress.round);
  }
  KVF_CHECK(follower.confirmed_round <= round_);
  // After an entry is lost, the follower reports the gap in its reply to every heartbeat. Only the
  // first report triggers a retransmission, because the later reports were sent before the
  // retransmitted entries could arrive.
  const bool has_new_gap =
      progress.has_gap && (progress.gap_stream == 0 || progress.gap_stream == follower.stream);
  const bool starts_again = has_new_gap || !follower.wants_entries;
  context_.counters.log_gaps += has_new_gap && follower.wants_entries ? 1 : 0;
  follower.stream += starts_again ? 1 : 0;
  follower.wants_entries = progress.wants_entries;
  follower.confirms = progress.confirms;
  follower.sent = starts_again ? progress.received : std::max(follower.sent, progress.received);
  follower.stored = starts_again ? progress.stored : std::max(follower.stored, progress.stored);
}

void ProgressTracker::await(Sequence sequence, std::optional<MemberIndex> home, bool is_bulk) {
  // With `is_bulk`, only as many voters as a majority needs get the entries without a batching
  // delay. Voters that keep up come first, then the client's own node, and then those that have
  // confirmed most, so a voter that stalls is soon replaced by another.
  const auto rank = [&](MemberIndex index) {
    return std::tuple(keeps_up(index), index == home, followers_[index].confirmed, index);
  };
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    std::size_t before = 0;
    for (MemberIndex other = 0; is_bulk && other < followers_.size(); ++other) {
      before +=
          context_.group.is_voter(other) && (other == context_.self || rank(other) > rank(index))
              ? 1U
              : 0U;
    }
    followers_[index].awaited =
        before < context_.group.majority() ? sequence : followers_[index].awaited;
  }
}

void ProgressTracker::step(Sequence committed) {
  is_holding_back_ = false;
  // Only one round of leadership checks runs at a time. Reads that arrive meanwhile share the next
  // round.
  if (wants_round_ && confirmed_round() == round_) {
    wants_round_ = false;
    round_ = round_after(round_);
  }
  for (SiteFeed& site : sites_) {
    is_holding_back_ = site.step(committed, stable()) || is_holding_back_;
  }
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    if (index == context_.self) {
      continue;
    }
    const Sequence last = context_.group.is_voter(index) ? last_for_voter(index) : committed;
    if (context_.group.is_voter(index)) {
      // Flow control does not apply to a follower that has all committed entries. If it cannot
      // replay an entry, it fetches the entry's keys from the leader. Their values may include
      // later entries, which it then needs before its data matches a log position. If flow control
      // withheld those entries from a majority, all those voters would have to resynchronize from
      // the leader's keys, which contain uncommitted writes. The leader limits the total size of
      // the uncommitted entries anyway.
      const bool has_window = committed == 0 || followers_[index].stored < committed;
      replicate_to(index, followers_[index], last, has_window);
    }
    if (context_.now >= followers_[index].heartbeat_at) {
      send_heartbeat(index, last);
    }
  }
}

/// Returns the last entry that the voter may be sent. Normally that is the last entry on the
/// leader's disk. If a client's reply waits for this voter, the voter also gets the entries whose
/// fsync is still running on the leader, so that its own fsync overlaps the leader's. Any other
/// voter gets those entries when its next heartbeat is due, so that any voter can take over from a
/// leader whose disk hangs.
Sequence ProgressTracker::last_for_voter(MemberIndex index) const {
  const FollowerProgress& follower = followers_[index];
  const Sequence last = context_.journal.tail().last().sequence;
  const bool is_needed = follower.awaited > synced() || context_.now >= follower.heartbeat_at;
  return is_needed ? last : synced();
}

/// Whether the leader must send the follower a separate message to report that the leader's fsync
/// has ended. Unless a client of that follower is waiting, the report is delayed briefly, so that
/// it can travel with the next entries.
bool ProgressTracker::is_sync_report_due(const FollowerProgress& follower) {
  if (follower.unsynced == 0 || follower.unsynced > synced()) {
    return false;
  }
  if (context_.group.majority() > 2) {
    // With up to three voters, a follower that has stored an entry knows that it is committed once
    // the leader has stored it too. With more voters, those two are no majority, so the follower
    // has no use for a report of the leader's fsync.
    return false;
  }
  const bool is_due =
      follower.awaits_sync || context_.now - follower.sent_at >= context_.tuning.spare_interval;
  is_holding_back_ = is_holding_back_ || !is_due;
  return is_due;
}

/// Sets Append::synced to the last entry on the leader's disk, unless the follower already knows
/// that everything it was sent is stored there. If the message is lost, the next heartbeat carries
/// the same information.
void ProgressTracker::add_synced(MemberIndex index, Append& append) {
  FollowerProgress& follower = followers_[index];
  const bool has_unsynced = !append.entries.empty() && follower.sent > synced();
  if (!has_unsynced && follower.unsynced == 0) {
    return;
  }
  append.synced = synced();
  follower.unsynced = follower.sent > synced() ? follower.sent : Sequence();
  follower.awaits_sync = false;
}

bool ProgressTracker::keeps_up(MemberIndex index) const {
  return !followers_[index].is_lagging && is_heard(index);
}

/// A follower fetches keys from the leader's store when it cannot replay an entry, and so starts to
/// lag if that store hangs. Such a follower still counts as able to take over the leadership.
/// Otherwise no follower might qualify for as long as the leader's store hangs.
bool ProgressTracker::can_take_over(MemberIndex index, base::Millis duration) const {
  const FollowerProgress& follower = followers_[index];
  const bool is_fit = follower.fit_since && context_.now - *follower.fit_since >= duration;
  const bool waits_for_store = !follower.fetch.expired() && follower.confirms && is_heard(index);
  return context_.group.is_voter(index) && (is_fit || waits_for_store);
}

std::optional<base::SteadyTime> ProgressTracker::latest_open_fetch() const {
  std::optional<base::SteadyTime> latest;
  for (const FollowerProgress& follower : followers_) {
    if (const auto began = follower.fetch.lock()) {
      latest = std::max(latest.value_or(*began), *began);
    }
  }
  return latest;
}

void ProgressTracker::replicate_to(MemberIndex index, FollowerProgress& follower, Sequence last,
                                   bool has_window) {
  Tail& tail = context_.journal.tail();
  const Tuning& tuning = context_.tuning;
  const base::SteadyTime now = context_.now;
  // Flow control measures the distance from `stored` to `sent`, so `stored` must not be higher. No
  // position may exceed the end of the log, or an entry would be committed before it exists.
  KVF_DCHECK(follower.stored <= follower.sent && follower.sent <= tail.last().sequence);
  KVF_DCHECK(std::max({follower.confirmed, follower.due, follower.unsynced}) <=
             tail.last().sequence);
  KVF_DCHECK(follower.sent_round <= round_);
  if (!keeps_up(index)) {
    follower.fit_since.reset();
  }
  Append append{.term = context_.hard_state().term, .round = round_, .stable = stable()};
  const bool is_held = follower.is_held(context_, last);
  is_holding_back_ = is_holding_back_ || is_held;
  const bool can_continue = follower.can_continue(tail);
  const auto is_window_full = [&] {
    const std::size_t bytes = follower.bytes_under_way(tail);
    return has_window && bytes >= tuning.window_bytes_max && bytes >= widened_window(context_) &&
           !may_await_entries(context_, index, follower);
  };
  while (!is_held && can_continue && follower.sent < last && !is_window_full()) {
    append.entries.push_back(tail.lend(++follower.sent));
    follower.sent_at = now;
  }
  const bool owes_round = std::exchange(follower.sent_round, round_) != round_;
  if (!append.entries.empty() || owes_round || is_sync_report_due(follower)) {
    add_synced(index, append);
    Message message(std::move(append));
    context_.send(index, message);
    tail.take_back(std::get<Append>(message).entries);
  }
}

void ProgressTracker::send_heartbeat(MemberIndex index, Sequence last) {
  FollowerProgress& follower = followers_[index];
  const Tail& tail = context_.journal.tail();
  follower.heartbeat_at = context_.now + context_.tuning.heartbeat_interval;
  follower.is_lagging = follower.confirmed < std::exchange(follower.due, std::min(last, synced()));
  // `oldest` tells the follower from which position on the leader can still supply entries. It
  // includes the entries that are in flight to the follower, even if the leader has since freed
  // them. Otherwise the follower would needlessly resynchronize its keys.
  const Sequence oldest =
      follower.can_continue(tail) ? std::min(tail.oldest(), follower.stored) : tail.oldest();
  Heartbeat heartbeat{.term = context_.hard_state().term,
                      .round = round_,
                      .lineage = context_.hard_state().lineage,
                      .oldest = oldest,
                      .last = context_.hard_state().position,
                      .time = context_.hard_state().time,
                      .stable = stable(),
                      .provenance = context_.hard_state().provenance,
                      .flush = context_.hard_state().flush};
  context_.send_ahead(index, heartbeat);
  // Send the heartbeat a second time, on the connection that carries the entries. Only a heartbeat
  // that is queued behind the entries lets the follower detect that some were lost.
  if (follower.stored < follower.sent) {
    heartbeat.sent = follower.sent;
    const Member& member = context_.group.members[index];
    heartbeat.stream = follower.stream;
    const auto site = std::ranges::find(sites_, member.datacenter, &SiteFeed::datacenter);
    if (site == sites_.end()) {
      context_.send(index, heartbeat);
    } else {
      context_.outbox.send_through(site->relay(), {&member.id, 1}, heartbeat);
    }
  }
}

template <typename Value>
Value ProgressTracker::majority_of(Value FollowerProgress::* member, Value own) const {
  const std::vector<Member>& members = context_.group.members;
  const auto value_of = [&](MemberIndex index) {
    return index == context_.self ? own : followers_[index].*member;
  };
  const std::size_t needed = context_.group.majority();
  Value highest{};
  for (MemberIndex index = 0; index < members.size(); ++index) {
    std::size_t reached = 0;
    for (MemberIndex other = 0; other < members.size(); ++other) {
      // Only voters count, because only a voter can keep a candidate that lacks an entry from
      // winning an election.
      reached += context_.group.is_voter(other) && value_of(other) >= value_of(index) ? 1U : 0U;
    }
    highest = reached >= needed ? std::max(highest, value_of(index)) : highest;
  }
  return highest;
}

/// The leader counts its own copy of an entry only after its fsync. A crash before the fsync loses
/// the entry, and the leader could then be reelected by a voter that never had the entry either.
Sequence ProgressTracker::confirmed() const {
  const Sequence own = context_.tuning.has(Safeguard::CountAfterSync)
                           ? synced()
                           : context_.journal.tail().last().sequence;
  return std::min(own, majority_of(&FollowerProgress::confirmed, own));
}

Sequence ProgressTracker::stable() const {
  Sequence lowest = synced();
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    lowest = index == context_.self ? lowest : std::min(lowest, followers_[index].stored);
  }
  return lowest;
}

bool ProgressTracker::is_live(MemberIndex index) const {
  return index != context_.self && followers_[index].can_continue(context_.journal.tail()) &&
         context_.now - followers_[index].heard_at <= context_.tuning.kept_silence_max;
}

Sequence ProgressTracker::stored_by_live() const {
  Sequence lowest = synced();
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    lowest = is_live(index) ? std::min(lowest, followers_[index].stored) : lowest;
  }
  return lowest;
}

base::Millis ProgressTracker::follower_lag() const {
  const Tail& tail = context_.journal.tail();
  const Sequence lacked = std::max(stored_by_live(), tail.base().sequence) + 1;
  return lacked > tail.last().sequence
             ? base::Millis(0)
             : std::chrono::floor<base::Millis>(context_.now - tail.appended_at(lacked));
}

bool ProgressTracker::is_awaited(MemberIndex index, Sequence committed) const {
  std::size_t others = 1;
  for (MemberIndex other = 0; other < followers_.size(); ++other) {
    const bool counts = other != index && other != context_.self && context_.group.is_voter(other);
    others += counts && is_heard(other) && followers_[other].confirms ? 1U : 0U;
  }
  // A follower that has every committed entry counts as needed even if the other voters could form
  // a majority. If it is stuck at the next entry because it must fetch that entry's keys from the
  // leader, the other voters may get stuck there too.
  const bool is_foremost = followers_[index].confirms && followers_[index].stored >= committed;
  return context_.group.is_voter(index) && (others < context_.group.majority() || is_foremost);
}

bool ProgressTracker::is_stored_in(std::uint32_t datacenter, Sequence sequence) const {
  std::size_t count = 0;
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    const FollowerProgress& follower = followers_[index];
    // A follower that has skipped entries and is still copying keys may lack the effects of the
    // skipped entries.
    const bool has_it =
        index == context_.self || (follower.skipped < sequence && sequence <= follower.confirmed);
    count += has_it && context_.group.members[index].datacenter == datacenter ? 1U : 0U;
  }
  return count > context_.group.size_of(datacenter) / 2;
}

Round ProgressTracker::confirmed_round() const {
  return majority_of(&FollowerProgress::confirmed_round, round_);
}

bool ProgressTracker::can_commit() const {
  return majority_of(&FollowerProgress::confirms, true);
}

bool ProgressTracker::has_majority() const {
  std::size_t heard = 0;
  for (MemberIndex index = 0; index < followers_.size(); ++index) {
    const bool counts = index == context_.self || is_heard(index);
    heard += counts && context_.group.is_voter(index) ? 1U : 0U;
  }
  return heard >= context_.group.majority();
}

}  // namespace kvferry::convergence::log
