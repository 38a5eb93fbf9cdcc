// Scrubber: walks the store and compares each key with the other replicas, as key_comparison.h
// defines. A key's leader is the replica that orders its updates.
//
// The leader gives a new version to every key that has no version, or whose replicas differ at the
// same version. The first scrub thereby versions the data that was written before convergence was
// on, which is called adoption.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "ring/engine/repair/retry_timer.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

class Acceptor;
class LocalReplica;
class Recovery;
class UpdateSender;
struct NodeContext;

inline constexpr std::size_t kScrubStepKeysMin = 64;
inline constexpr std::size_t kScrubStepKeysMax = 1024;
/// Each scrubbed key counts as this many bytes toward the `repair_rate` limit, because a scrub
/// costs the stores far more work than its small messages suggest.
inline constexpr std::size_t kScrubBytesPerKey = 1024;

class Scrubber {
 public:
  Scrubber(NodeContext& node, LocalReplica& replica, const Recovery& recovery, Acceptor& acceptor,
           UpdateSender& update_sender);

  /// Starts a scrub if one is due and the replica has recovered. The Node calls it whenever it runs
  /// its background jobs.
  void step();
  /// Makes a scrub due now.
  void request();
  /// Answers a peer's scrub with the content digests of the requested keys. If the store has
  /// computed no digest for a key, the reply has the zero version for it, so that the peer does not
  /// compare it.
  void serve(const Inspect& request, Respond<InspectReply> respond);
  Progress progress() const;

 private:
  bool is_valid() const;
  void scan_next();
  void check_next();
  std::size_t keys_per_step() const;
  void check(const std::vector<std::string>& keys, StepDone done);
  void compare(const std::vector<std::string>& keys, const std::vector<KeyState>& own,
               StepDone done);
  /// Compares the keys with the other replicas one key at a time, so that a slow store does not
  /// make the request time out.
  void compare_singly(std::vector<std::string> keys, std::vector<KeyState> own, StepDone done);
  void find_mismatches(const Inspect& request, const std::vector<KeyState>& own,
                       const std::vector<KeyState>& theirs, std::set<std::string>& suspects);
  bool differs(const KeyState& own, const KeyState& theirs, bool has_metadata) const;
  void report_undecided();
  void reconcile(const std::string& key, StepDone done);
  /// Gives a version to a key that the store has without one.
  void adopt(const std::string& key, StepDone done);
  void end(bool is_done);

  NodeContext& node_;
  LocalReplica& replica_;
  const Recovery& recovery_;
  Acceptor& acceptor_;
  UpdateSender& update_sender_;
  base::SteadyTime due_;
  RetryTimer retry_;
  Progress progress_;
  /// The keys from the last page of the store's scan that have yet to be checked.
  std::vector<std::string> page_;
  std::string cursor_;
  std::uint64_t generation_ = 0;
  std::uint64_t ring_hash_ = 0;
  bool is_last_page_ = false;
  bool has_missed_key_ = false;
  bool has_reported_undecided_ = false;
  bool is_requested_ = false;
};

}  // namespace kvferry::convergence
