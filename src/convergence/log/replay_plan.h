// Decides which effects of some entries a copying replica must run, given the versions of its keys.
//
// A key contains an entry if its version is at least the entry's. An effect is skipped if all its
// keys contain it, and runs if none does. Otherwise its other keys have to be fetched.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "convergence/log/entry.h"
#include "convergence/log/group.h"

namespace kvferry::convergence::log {

struct ReplayPlan {
  std::vector<Entry> entries{};        // With only the effects that must run.
  std::vector<std::string> missing{};  // The keys to fetch afterwards.
};

/// Returns the keys of all effects, sorted and distinct, or nothing if an entry is malformed.
std::optional<std::vector<std::string>> keys_of(std::span<const Entry> entries);

/// `keys` is the result of keys_of(entries), and `versions` has the version of each.
ReplayPlan plan_replay(std::span<const Entry> entries, std::span<const std::string> keys,
                       std::span<const Version> versions, const Tuning& tuning);

}  // namespace kvferry::convergence::log
