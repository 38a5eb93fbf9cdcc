// ProgressTracker: what one term's leader has sent to each follower, and what each has confirmed.
//
// Lifetime: The Leader owns it.
// Threads:  one.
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
  /// Sends the entry at once to all followers, or with `is_bulk` to a majority that includes
  /// `home`.
  void await(Sequence sequence, std::optional<MemberIndex> home, bool is_bulk);
  /// Tells the follower at once that the leader has stored what it has sent during its fsync.
  void announce_sync(MemberIndex index) {
    followers_[index].awaits_sync = followers_[index].unsynced != 0;
  }
  /// Whether the last step() has held a message back, for at most Tuning::spare_interval.
  bool is_holding_back() const noexcept { return is_holding_back_; }
  /// Returns a round that begins after this call, so that no earlier confirmation counts for it.
  Round request_round() noexcept {
    wants_round_ = true;
    return round_after(round_);
  }
  /// Sends the entries, rounds and heartbeats that are due. Other datacenters receive entries only
  /// up to `committed`, so that their reads show none that is later rolled back.
  void step(Sequence committed);

  /// Returns the last entry that the leader has stored, and a majority of the voters has confirmed.
  Sequence confirmed() const;
  /// Returns the last entry that all members have stored.
  Sequence stable() const;
  /// The same for the live followers.
  Sequence stored_by_live() const;
  /// As in Work.
  base::Millis distant_lag() const;
  /// Whether no entry after `committed` can be committed until this follower has applied more.
  bool is_awaited(MemberIndex index, Sequence committed) const;
  /// Whether a majority of the datacenter has the effects of this entry.
  bool is_stored_in(std::uint32_t datacenter, Sequence sequence) const;
  /// Whether the follower has answered lately, and is not behind by a heartbeat or more.
  bool keeps_up(MemberIndex index) const;
  /// Whether the follower is a voter that could go on without this leader. It has kept up for
  /// `duration`, or waits for the leader's store.
  bool can_take_over(MemberIndex index, base::Millis duration) const;
  /// Returns when the latest fetch began that the leader's store has yet to answer.
  std::optional<base::SteadyTime> latest_open_fetch() const;
  Round confirmed_round() const;
  /// Whether a majority has been heard from within Context::silence_max().
  bool has_majority() const;
  /// Whether a majority has joined this log and is not copying.
  bool can_commit() const;

 private:
  /// The last entry that the leader's own store has on its disk.
  Sequence synced() const noexcept { return context_.hard_state().position.sequence; }
  bool is_heard(MemberIndex index) const {
    return context_.now - followers_[index].heard_at <= context_.silence_max(index);
  }
  /// Whether the tail can continue that follower, and it has answered lately.
  bool is_live(MemberIndex index) const;
  Sequence last_for_voter(MemberIndex index) const;
  bool is_sync_news_due(const FollowerProgress& follower);
  void add_synced(MemberIndex index, Append& append);
  void replicate_to(MemberIndex index, FollowerProgress& follower, Sequence last, bool has_window);
  /// `last` is the last entry that the follower may have.
  void send_heartbeat(MemberIndex index, Sequence last);
  /// Returns the highest value that a majority of the voters has reached.
  template <typename Value>
  Value majority_of(Value FollowerProgress::* member, Value own) const;

  Context& context_;
  std::vector<FollowerProgress> followers_;  // By member index. The leader's own is unused.
  std::vector<SiteFeed> sites_;              // The other datacenters.
  Round round_{};
  bool wants_round_ = false;
  bool is_holding_back_ = false;
};

}  // namespace kvferry::convergence::log
