// The decisions of an Applier, which applies a leader's entries to a follower's store: whether the
// entries can run now, and which keys the follower fetches from the leader if they cannot.
//
// Threads: The function is pure, and only the engine's thread uses a FetchChooser.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "ring/log/ports.h"

namespace kvferry::convergence {

/// If the same log entries make a follower fetch keys from the leader more than this many times in
/// a row, the follower stops keeping its data at an exact log position, and resynchronizes its keys
/// from the leader.
inline constexpr unsigned kFetchesWhileCurrentMax = 4;

/// What a follower knows once it has compared the keys of some entries with its store.
struct ApplyFacts {
  bool lacks_keys = false;  // Some entry cannot run until a key is fetched from the leader.
  /// A value fetched from the leader already contains a write that is later than the last of the
  /// entries that the follower is about to apply.
  bool has_value_ahead = false;
  bool is_current = false;  // The follower's data is exactly that of its log position.
  /// The leader needs this follower for its majority, so the follower must keep its data at an
  /// exact log position, and must not start a resynchronization from the leader.
  bool must_stay_current = false;
  /// The follower has copied the leader's keys, and is current once it reaches an exact position.
  bool ends_copy = false;
  /// How many times the follower has fetched keys from the leader for the log entries that it is
  /// trying to apply.
  unsigned fetches = 0;
  /// The entries that the last fetched values reflect may still be on their way to the store.
  bool is_fetch_recent = false;

  /// Whether the follower wants the entries that its fetched values reflect, before it applies any.
  bool seeks_position() const noexcept {
    return is_current || (ends_copy && fetches <= kFetchesWhileCurrentMax);
  }
};

struct ApplyStep {
  enum class Action : std::uint8_t {
    Fetch,  // The follower fetches the keys that it lacks, and postpones the entries.
    /// A value fetched from the leader includes writes of log entries that the follower has not
    /// received yet, so the follower waits for those entries.
    AwaitEntries,
    Apply,  // The follower installs its fetched values, if it has any, and runs the entries.
  };

  Action action = Action::Apply;
  /// What the follower's log code is told about entries that cannot be applied yet. With Later, it
  /// tries to apply them again. With Ahead, the follower's data no longer counts as matching a log
  /// position, and the follower resynchronizes its keys from the leader.
  log::StoreOperation::Outcome outcome = log::StoreOperation::Outcome::Done;

  friend bool operator==(const ApplyStep&, const ApplyStep&) = default;
};

ApplyStep plan_apply(const ApplyFacts& facts) noexcept;

/// Chooses the keys that a follower fetches from the leader in order to apply its next log entries.
///
/// The follower can replay a command that writes several keys, such as RENAME a b, only if none of
/// those keys already contains a later write. Otherwise it must fetch the other keys too. But a
/// fetched `a` may contain a later RENAME that also wrote `b`, and the other way round, so separate
/// fetches may never end. When such a key is needed for the second time, the follower therefore
/// fetches all keys of those commands as they are at one instant, which is a joint fetch.
class FetchChooser {
 public:
  struct Choice {
    std::set<std::string> keys{};
    bool is_joint = false;
  };
  /// The keys that the follower must fetch from the leader before it can apply its next entries.
  struct Need {
    const std::set<std::string>& missing;
    /// For each multi-key command, such as RENAME, that writes a key in `missing`: all keys that
    /// the command writes.
    const std::set<std::string>& linked;
    /// The keys that are in both `missing` and `linked`, except those for which the follower still
    /// holds a value from an earlier fetch.
    const std::set<std::string>& unfetched_linked;
    bool has_failed_fetch = false;  // The leader did not supply all keys of the last fetch.
  };

  Choice choose(const Need& need);
  /// Forgets the earlier fetches. The caller does so once the follower's data matches its position.
  void reset() noexcept;

 private:
  /// The keys of multi-key commands, such as RENAME, that the follower has already had to fetch
  /// from the leader.
  std::set<std::string> fetched_linked_;
  /// The keys of the last fetch for which the leader had to read all keys at one instant.
  std::set<std::string> joint_;
};

}  // namespace kvferry::convergence
