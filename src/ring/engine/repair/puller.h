// Puller: copies keys from another replica into this one. Every kind of repair ends here.
// A tombstone is the version of a deleted key, and may be purged once it is below the horizon. A
// replica is complete for the keys that it has fully recovered.
//
// Unless it is a LogCopy, a pull installs a key only if the source's version is higher, so it is
// safe at any time.
//
// Threads: one.
// Lifetime: RepairParts owns it.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/log.h"
#include "ring/engine/state/join.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

struct RepairParts;
struct SharedState;

inline constexpr std::size_t kKeysPerFetch = 512;
/// More keys than this that cannot be copied are not counted.
inline constexpr std::size_t kUnrepairableKeysMax = 10'000;

/// What a recovery may do with one of its sources, beyond an ordinary pull.
struct RecoveryRights {
  /// Here a local key below the source's horizon is erased if the source has nothing for it,
  /// because its tombstone may have been purged.
  PlaceSet erases{};
  /// Here no replica is complete, so any source counts as one whose store is not older than the
  /// horizon.
  PlaceSet trusts{};
};

/// A pull on behalf of a log, which may therefore install the versions that logs have given.
struct LogCopy {
  Stamp ballot{};         // The pull stops once a later log has been promised the keys.
  bool is_exact = false;  // Such a version that the source lacks has been rolled back,
  std::optional<std::uint32_t> origin{};  // unless it is from the present term, which has this one.
  /// The entries of that term after this time have yet to be applied, and will fetch their own
  /// keys.
  std::uint64_t time_max = 0;
  std::uint32_t term = 0;  // As in Fetch::leader.
  bool is_cancelled = false;

  bool is_of_term(const Version& version) const {
    return version.is_logged() && version.stamp.origin == origin;
  }
  bool replaces(const Version& local, const Version& theirs) const {
    return local < theirs ||
           (local != theirs && is_exact && local.is_logged() && !is_of_term(local));
  }
};

struct PullOptions {
  RepairCause cause = RepairCause::AntiEntropy;
  bool has_locks = false;  // The caller holds the keys' locks.
  /// The source has voted with the wanted versions, so they hold even below the horizon.
  bool trusts_wanted = false;
  bool replaces_equal = false;  // The source's content also replaces an equal version.
  std::shared_ptr<const RecoveryRights> rights{};
  std::shared_ptr<const LogCopy> log{};
};

struct PullResult {
  bool is_answered = true;  // The source replied, and the own store worked.
  bool is_settled = true;   // In addition, no key was unavailable, too large or rejected.
  Stamp incarnation{};      // The source's in its last reply.
  /// The local version of each key afterwards, or zero where the pull did not get that far.
  std::vector<Version> versions{};

  bool is_from(const Stamp& expected) const noexcept {
    return incarnation.is_zero() || incarnation == expected;
  }
};

class Puller {
 public:
  explicit Puller(RepairParts& parts);

  /// `wanted` names each key once, with the lowest version that is of use. `done` may run before
  /// this returns.
  void pull(NodeId source, std::vector<Record> wanted, PullOptions options,
            base::Callback<void(PullResult&&)> done);
  /// Pulls the keys that are behind `wanted` from any replica that has them, starting with
  /// `first_source`. `done` tells whether all of them have caught up.
  void catch_up(std::vector<Record> wanted, NodeId first_source, RepairCause cause, StepDone done);

  /// Whether an earlier pull found this very version too large to copy.
  bool is_too_large(const Record& record) const;
  std::size_t unrepairable_count() const noexcept { return unrepairable_.size(); }
  /// Remembers and logs a key that is too large to copy, or that the store has rejected.
  void note_unrepairable(const Record& record, bool is_too_large);
  /// Logs that the node is about to erase at most that many keys on the word of `source`.
  void note_erasing(NodeId source, std::string_view reason, std::size_t keys);
  /// Forgets that `key` was unrepairable, if it is now erased or has at least the missing version.
  void on_written(const std::string& key, const Version& version);
  /// The replica has all versions before `synced`, so a missing one was rolled back or lost.
  void on_synced(const Stamp& synced);

 private:
  struct Unrepairable {
    Version version{};
    bool is_too_large = false;
  };

  RepairParts& parts_;
  SharedState& node_;
  std::map<std::string, Unrepairable> unrepairable_;
  base::LogThrottle throttle_;
  base::LogThrottle erasure_throttle_;
  std::size_t unreported_erasures_ = 0;
};

}  // namespace kvferry::convergence
