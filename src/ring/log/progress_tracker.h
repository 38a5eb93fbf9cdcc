// ProgressTracker: what one term's leader has sent to each follower, and what each follower has
// confirmed. It also sends the entries and the heartbeats.
//
// Lifetime: The Leader owns the ProgressTracker.
// Threads:  Only the thread that runs the Replica uses it.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "ring/log/context.h"
#include "ring/log/follower_progress.h"
#include "ring/log/site_feed.h"

namespace kvferry::convergence::log {

class ProgressTracker {
 public:
  explicit ProgressTracker(Context& context);

  const FollowerProgress& of(MemberIndex index) const { return followers_[index]; }
  std::span<const SiteFeed> sites() const noexcept { return sites_; }
  void on_progress(MemberIndex from, const Progress& progress);
  void on_fetch(MemberIndex from, OpenFetch fetch) { followers_[from].fetch = std::move(fetch); }
  /// Makes the next step() send the entries up to `sequence` without a batching delay. That applies
  /// to all followers. With `is_bulk`, it applies only to as many voters as a majority needs,
  /// preferably including `home`, the replica nearest to the client that waits for the entries.
  void await(Sequence sequence, std::optional<MemberIndex> home, bool is_bulk);
  /// If this follower was sent entries before they were on the leader's disk, makes the leader tell
  /// the follower as soon as they are, without a batching delay.
  void announce_sync(MemberIndex index) {
    followers_[index].awaits_sync = followers_[index].unsynced != 0;
  }
  /// Whether the last step() has delayed a message in order to batch it. The delay lasts at most
  /// Tuning::spare_interval.
  bool is_holding_back() const noexcept { return is_holding_back_; }
  /// Requests a new round of messages in which the followers confirm that this replica still leads,
  /// as a read requires. Returns the round's number. The round begins after this call, so no
  /// earlier confirmation counts for it.
  Round request_round() noexcept {
    wants_round_ = true;
    return round_after(round_);
  }
  /// Sends the entries, leadership checks and heartbeats that are due. Other datacenters receive
  /// entries only up to `committed`, so that their reads never show a write that is later rolled
  /// back.
  void step(Sequence committed);

  /// Returns the last entry that the leader has stored, and a majority of the voters has confirmed.
  Sequence confirmed() const;
  /// Returns the last entry that all members have stored.
  Sequence stable() const;
  /// Returns the last entry that the leader and all live followers have stored (see is_live()).
  Sequence stored_by_live() const;
  /// Returns the age of the oldest entry that a live follower lacks, or 0.
  base::Millis follower_lag() const;
  /// Whether the leader may need this follower in order to commit the entries after `committed`.
  /// That is so for a voter without which the responsive voters are no majority. It is also so for
  /// a voter that has every committed entry, since no other follower is known to do better on the
  /// next entries.
  bool is_awaited(MemberIndex index, Sequence committed) const;
  /// Whether a majority of the replicas in `datacenter` has stored the effects of the entry
  /// `sequence`.
  bool is_stored_in(std::uint32_t datacenter, Sequence sequence) const;
  /// Whether the follower has replied within its timeout, and lags by less than one heartbeat
  /// interval.
  bool keeps_up(MemberIndex index) const;
  /// Whether the follower is a voter that could continue without this leader. It must have kept up
  /// for `duration`, or be lagging only because it waits for keys from the leader's store.
  bool can_take_over(MemberIndex index, base::Millis duration) const;
  /// Followers fetch keys from the leader's store when they cannot replay an entry. Returns the
  /// start time of the latest such fetch that is still unanswered, or nothing.
  std::optional<base::SteadyTime> latest_open_fetch() const;
  Round confirmed_round() const;
  /// Whether a majority of the voters, including the leader, has replied within
  /// Context::silence_max().
  bool has_majority() const;
  /// Whether a majority of the voters is confirming entries. A follower confirms none before it has
  /// matched its log with the leader's, and normally none while it copies keys.
  bool can_commit() const;

 private:
  /// The last entry that the leader's own store has on its disk.
  Sequence synced() const noexcept { return context_.hard_state().position.sequence; }
  bool is_heard(MemberIndex index) const {
    return context_.now - followers_[index].heard_at <= context_.silence_max(index);
  }
  /// Whether the follower has replied within Tuning::kept_silence_max, and the leader still has in
  /// memory the entries that the follower needs next.
  bool is_live(MemberIndex index) const;
  Sequence last_for_voter(MemberIndex index) const;
  bool is_sync_report_due(const FollowerProgress& follower);
  void add_synced(MemberIndex index, Append& append);
  void replicate_to(MemberIndex index, FollowerProgress& follower, Sequence last, bool has_window);
  /// Sends a heartbeat to the member `index`. `last` is the last entry that this member may be
  /// sent.
  void send_heartbeat(MemberIndex index, Sequence last);
  /// Returns the highest value of the field `member` that a majority of the voters has reached.
  /// `own` is the leader's value.
  template <typename Value>
  Value majority_of(Value FollowerProgress::* member, Value own) const;

  Context& context_;
  /// Indexed by member. The leader's own element is unused.
  std::vector<FollowerProgress> followers_;
  /// The state of the stream of entries to each datacenter other than the leader's.
  std::vector<SiteFeed> sites_;
  Round round_{};
  bool wants_round_ = false;
  bool is_holding_back_ = false;
};

}  // namespace kvferry::convergence::log
