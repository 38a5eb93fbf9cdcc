// Acceptor: this node's promises for its keys, and the rules by which it votes in per-key Paxos.
// A ballot is a proposer's timestamp. A promise commits the replica to vote for nothing below a
// ballot, and the floor stands for the promises that it has forgotten.
//
// Threads:  one.
// Lifetime: The Node owns it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>

#include "core/base/callback.h"
#include "ring/model/messages.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalReplica;
class Recovery;
struct NodeContext;

/// A promise that no update has followed is folded into the floor after this time.
inline constexpr base::Millis kPromiseAgeMax{10'000};

/// On what grounds a replica takes part in an operation.
enum class Admission : std::uint8_t {
  None,        // It does not own the keys, has no store, or has withdrawn.
  Recovering,  // It applies writes, but does not vote.
  Pulled,      // It is recovering, but has just copied these keys, and votes.
  Complete,
};

class Acceptor {
 public:
  Acceptor(NodeContext& node, const LocalReplica& replica, Recovery& recovery);

  /// Calls `done`, usually before this returns. `keys` must stay valid until then.
  void admit(std::span<const std::string> keys, base::Callback<void(Admission)> done);
  /// Returns the replica's vote as of now. `generation` is that of the node's state when admit()
  /// was called, and the replica abstains if it has changed. `is_granted` says whether the caller's
  /// checks of the operation's stamp have passed.
  Vote vote(std::span<const std::string> keys, Admission admission, std::uint64_t generation,
            bool is_granted, const Stamp& bound);

  /// The highest stamp that the replica must respect for the key, whose version is `version`.
  Stamp bound(const std::string& key, const Version& version) const;
  Stamp bound(std::span<const std::string> keys, std::span<const KeyState> states) const;
  bool permits_ballot(const Stamp& ballot, const Stamp& bound) const;
  /// Records a promise for `ballot`, which permits_ballot() must have allowed.
  /// Returns an upper bound of the ballots that the replica has promised to other leaders for these
  /// keys, or has accepted from them, since it last stored an update of this ballot's leader.
  Stamp promise(std::span<const std::string> keys, std::span<const KeyState> states,
                const Stamp& ballot);

  /// Must be called for each write outside the logs.
  void on_written(const std::string& key, const Version& before, const Version& after);
  /// Folds old promises into the floor. It runs once a second.
  void tick();

 private:
  struct KeyPromise {
    Stamp ballot{};
    Stamp rival{};  // The highest earlier ballot of another leader.
  };

  NodeContext& node_;
  const LocalReplica& replica_;
  Recovery& recovery_;
  /// A key's version stands for the promises up to its stamp, unless it is that of an overwrite.
  std::unordered_map<std::string, KeyPromise> promises_;
};

}  // namespace kvferry::convergence
