// Decides what a follower must do with the effects of some entries, if its keys may differ from
// what the leader found: while it copies, after unordered writes, and close to an expiry time.
//
// An effect runs if its keys are as on the leader, and is skipped if the keys that it writes
// already contain it. Otherwise those keys have to be fetched from the leader.
//
// Threads: pure functions.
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

/// Returns the origin of the versions that one term of the log with this ballot gives.
inline std::uint32_t origin_of(const Stamp& ballot, log::Term term) noexcept {
  constexpr std::uint64_t kSpread = 0x9e37'79b9'7f4a'7c15;
  return static_cast<std::uint32_t>((ballot.time * kSpread) >> 32U) + ballot.origin + term;
}

inline Version version_of(const Stamp& ballot, const log::Entry& entry) noexcept {
  return {.stamp = {.time = entry.time, .origin = origin_of(ballot, entry.position.term)},
          .count = kLoggedCount};
}

/// What the follower has for a key.
struct KeyFacts {
  Version version{};
  log::Sequence covers = 0;  // The key was fetched after this entry had arrived.
};

using FactsByKey = std::map<std::string_view, KeyFacts>;

struct ReplayRules {
  Stamp ballot{};
  log::Term term = 0;  // The present one. None of its entries can have been rolled back.
  Expiry soon = 0;     // A key with an earlier expiry time may be gone when the effects run.
};

/// Whether the effect's command could have another result even on keys with the leader's versions.
bool is_unrepeatable(const Effect& effect, Expiry soon);

struct ReplayPlan {
  /// For each entry, the effects that must run, with the follower's own previous versions.
  std::vector<std::string> effects{};
  std::set<std::string> missing{};  // If there are any, nothing may run until they are fetched.
  /// The keys that an effect writes together with a missing one, including that one.
  std::set<std::string> linked{};
  log::Sequence discarded = 0;  // As in log::Work.
  std::uint64_t conflicts = 0;  // Writes that an unordered write has overtaken.
};

/// A key that is not in `facts` counts as equal to the leader's. The entries are well-formed.
ReplayPlan plan_replay(std::span<const log::Entry> entries, const FactsByKey& facts,
                       const ReplayRules& rules, const Settings& settings);

/// The keys that may be wrong after a store has reported LogApplied::missed.
struct Damage {
  std::map<std::string, Version> keys{};  // With their present versions.
  bool is_eviction = true;                // Removing their values is a sufficient repair.
};

/// A key with an expiry time before `expired` may have been missing for that reason.
Damage assess_damage(std::span<const LogStep> steps, std::span<const std::size_t> missed,
                     const StoreOpening& store, Expiry expired);

}  // namespace kvferry::convergence
