// Batch: the commands that a key's leader runs together on that key, or one multi-key command. The
// leader orders the updates of a key with Paxos. It prepares a ballot by collecting promises from a
// quorum of replicas, executes the commands, and asks the replicas to accept the result.
//
// If an accept fails to reach a quorum, some replicas may still have the result of the commands.
// The batch then prepares again, and acts on the highest version of the key that it finds.
//
// If that is the batch's own version, it proposes the same result under the new ballot, without
// executing. If it is a higher version with a Version::count of 0, an overwrite (such as a plain
// SET or DEL) has replaced the result, so the batch executes again, unless another leader has
// prepared since and may have built on the result. In any other case the outcome is unknown.
//
// A batch that has only overwrites is always executed again. The node that received an overwrite
// from the client may already have sent it directly to the replicas, so an overwrite is never
// guaranteed to run exactly once.
//
// Lifetime: The callbacks in flight own the batch.
// Threads: Only the engine's thread uses this code.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/paxos/execution.h"
#include "ring/engine/paxos/preparation.h"
#include "ring/engine/paxos/recent_keys.h"
#include "ring/engine/state/ports.h"

namespace kvferry::convergence {

class Acceptor;
class HintSender;
class LocalReplica;
class Puller;
struct NodeContext;

inline constexpr unsigned kPreparesPerBatchMax = 8;
/// If the replicas have different values for a key at the same version, the leader keeps the most
/// common value. This is the number of a batch's Paxos prepares in which the leader insists on an
/// answer from every connected replica that could change which value is most common. Later prepares
/// choose among the replicas that answer, because a replica may never answer, for example if its
/// value is damaged.
inline constexpr unsigned kPreparesForAllContentsMax = 6;
/// The longest pause before a Paxos prepare is repeated because a connected replica did not report
/// the hash of its value, which the leader needs to choose among differing values.
inline constexpr base::Millis kContentPauseMax{100};

/// A leader reuses a ballot without a new prepare for at most this long. The time must be less than
/// kPromiseAgeMax, after which the replicas forget their promises.
inline constexpr base::Millis kBallotAgeMax{5'000};

/// What a Paxos leader remembers of a key after a successful batch, so that the next batch can
/// reuse the ballot and skip the prepare phase.
struct HeldBallot {
  Version version{};
  Demand demand{};  // The quorum that has promised the ballot.
  View view = 0;
  std::uint64_t generation = 0;
  base::SteadyTime prepared_at{};
};

class Batch : public std::enable_shared_from_this<Batch> {
 public:
  struct Collaborators {
    LocalReplica& replica;
    Puller& puller;
    HintSender& hint_sender;
    Acceptor& acceptor;
  };

  /// A shared_ptr must own the batch, and all references must stay valid while it runs. The
  /// constructor only reads the keys and flags of `first`, so the caller must also pass it to
  /// take().
  Batch(NodeContext& node, const Collaborators& collaborators, RecentKeys<HeldBallot>& ballots,
        const Submit& first, const Demand& demand);

  bool can_take(const Submit& request, const Demand& demand) const;
  /// Adds a coordinator's commands to the batch, before start(). can_take() must hold for every
  /// request but the first.
  void take(Submit request, Respond<SubmitReply> respond);
  /// Runs the batch, and calls `on_end` when the next batch for these keys may start.
  void start(base::Callback<void()> on_end);

  std::span<const std::string> keys() const noexcept { return keys_; }
  bool is_started() const noexcept { return is_started_; }

 private:
  struct Client {
    Respond<SubmitReply> respond{};
    std::size_t command_count = 0;
    NodeId home = 0;
  };

  bool take_held_ballot();
  void prepare_anew();
  void on_prepared(Prepared prepared);
  void execute(bool runs_commands);
  void on_executed(Executed executed, bool runs_commands);
  void drop_rejected(Written written);
  Accept compose_accept(Executed& executed, bool runs_commands);
  void replicate(const Accept& request, const Vote& own);
  void try_again(base::Millis pause = {});
  void finish(Outcome outcome);
  std::vector<Poll::StragglerWait> straggler_wait(Poll::StragglerWait for_homes) const;

  NodeContext& node_;
  LocalReplica& replica_;
  Puller& puller_;
  HintSender& hint_sender_;
  Acceptor& acceptor_;
  RecentKeys<HeldBallot>& ballots_;
  std::shared_ptr<const Layout> layout_;
  const Range* range_;
  Demand demand_;
  std::vector<std::string> keys_;
  std::vector<Client> clients_;
  /// The commands to run, without those that the store has rejected.
  std::vector<std::string> commands_;
  /// For each element of `commands_`, the index of its reply in `replies_`.
  std::vector<std::size_t> slots_;
  std::vector<std::string> replies_;
  std::size_t bytes_ = 0;
  Stamp abandoned_;
  base::Callback<void()> on_end_;
  base::SteadyTime created_at_;

  /// The ballot under which the batch runs. Its `version` is the version that the batch is writing.
  HeldBallot ballot_;
  std::vector<KeyState> base_;
  /// The last version under which the commands' result was stored; empty if they have not run.
  std::optional<Version> executed_as_;
  unsigned prepares_ = 0;
  bool are_overwrites_ = true;
  bool runs_alone_;
  bool wants_digests_;
  bool needs_copy_ = false;  // Some prepare has set Prepared::needs_copy.
  bool is_started_ = false;
};

}  // namespace kvferry::convergence
