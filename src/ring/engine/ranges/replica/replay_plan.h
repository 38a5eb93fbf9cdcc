// A log entry holds effects, which are commands that replay the leader's changes. These functions
// decide what a follower must do with the effects if its keys may differ from the keys that the
// leader had when it ran the requests. Keys may differ while the follower resynchronizes from the
// leader, after writes that bypassed the log, and close to a key's expiry time.
//
// An effect runs if its keys are as they were on the leader. It is skipped if the keys that it
// writes already contain its change. Otherwise the follower has to fetch those keys from the
// leader.
//
// Threads: The functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "ring/log/entry.h"
#include "ring/model/batch.h"
#include "ring/model/settings.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

/// Returns the Stamp::origin of the versions that keys get from the entries of `term`, in the log
/// whose id is `ballot`. A version's origin thus shows which log and term it came from.
inline std::uint32_t origin_of(const Stamp& ballot, log::Term term) noexcept {
  constexpr std::uint64_t kSpread = 0x9e37'79b9'7f4a'7c15;
  return static_cast<std::uint32_t>((ballot.time * kSpread) >> 32U) + ballot.origin + term;
}

inline Version version_of(const Stamp& ballot, const log::Entry& entry) noexcept {
  return {.stamp = {.time = entry.time, .origin = origin_of(ballot, entry.position.term)},
          .count = kLoggedCount};
}

/// What a follower knows about its own value of one key.
struct KeyFacts {
  Version version{};
  /// The key was fetched from the leader after the entry with this sequence number had arrived, so
  /// its value contains all entries up to that one.
  log::Sequence covers = 0;
};

using FactsByKey = std::map<std::string_view, KeyFacts>;

struct ReplayRules {
  Stamp ballot{};
  /// The leader's present term, none of whose entries can have been rolled back.
  log::Term term = 0;
  /// A key whose expiry time is before this time may be gone when the effects run.
  Expiry soon = 0;
};

/// Returns whether a follower that replays the logged write `effect` could get another result than
/// the leader did, even if its keys have the same versions as the leader's had. For example, an
/// INCR is unrepeatable if its key expires before `soon`, the time by which the replay should have
/// run.
bool is_unrepeatable(const Effect& effect, Expiry soon);

/// Returns whether the store may announce the end of a key that has lived on, when it runs `effect`
/// after `previous`. A restated value causes that if the key expires here before `soon`, or if it
/// consists of a deletion and the commands that build the key again.
bool may_feign_end(const Effect& previous, const Effect& effect, Expiry soon);

struct ReplayPlan {
  /// For each log entry, the encoded effects (commands that replay the leader's changes) that must
  /// run. An effect lists the version that each of its keys has before the write. Here those are
  /// the follower's versions, and not the leader's.
  std::vector<std::string> effects{};
  /// The keys that the follower must fetch from the leader. It may replay none of the planned
  /// writes until a new plan leaves this set empty.
  std::set<std::string> missing{};
  /// If a logged command writes several keys, and at least one of them is in `missing`, then all
  /// keys that the command writes are in this set.
  std::set<std::string> linked{};
  /// The last log entry with a write that the follower skips, because a later read-modify-write
  /// (such as INCR) outside the log has already replaced the key. It is 0 if there is none. See
  /// log::StoreOperation::discarded.
  log::Sequence discarded = 0;
  /// The number of key writes that are skipped because a later write has bypassed the log.
  std::uint64_t conflicts = 0;
};

/// Decides which of the logged writes in `entries` the follower replays, and which keys it must
/// first fetch from the leader. A key that is not in `facts` is assumed to be the same as it was on
/// the leader. The entries must be well-formed.
ReplayPlan plan_replay(std::span<const log::Entry> entries, const FactsByKey& facts,
                       const ReplayRules& rules, const Settings& settings);

/// The keys that may be wrong on a follower, because its store has reported (in LogApplied::missed)
/// that some writes replayed from the log have failed or found their key missing.
struct Damage {
  /// Each possibly wrong key, with the version that it has in the store.
  std::map<std::string, Version> keys{};
  /// The store has probably evicted the keys, so deleting their values is a sufficient repair.
  bool is_eviction = true;
};

/// Returns the keys that may be wrong on a follower because some replayed writes of `steps` have
/// failed or found their key missing. `missed` has the indexes of those writes. A missing key with
/// an expiry time before `expired` may simply have expired, and need not count as wrong.
Damage assess_damage(std::span<const LogStep> steps, std::span<const std::size_t> missed,
                     const StoreOpening& store, Expiry expired);

}  // namespace kvferry::convergence
