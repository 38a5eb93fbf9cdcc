#include "ring/engine/keyspace/flush_path.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "ring/engine/keyspace/flush_plan.h"
#include "ring/engine/keyspace/flush_poll.h"
#include "ring/engine/keyspace/ring_walk.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The limit on attempts to submit one FLUSHALL or FLUSHDB to the log. The leader rejects a flush
/// if its log has grown since the sender last saw it, because a delayed flush could erase later
/// writes. It then holds other requests back until the retry arrives, so the second attempt
/// succeeds unless the leader has changed.
constexpr unsigned kFlushSubmissionsMax = 8;
/// A client may send FLUSHALL or FLUSHDB and disconnect at once, so the command is still attempted
/// for this long after its arrival even if the client is gone. When a node itself closes its
/// clients' connections because it has lost its majority, it first waits longer than this, so this
/// grace period is over by then.
constexpr base::Millis kUnattendedFlushTimeMax{1'000};

std::vector<NodeId> emptied_members(const FlushReplies& replies) {
  std::vector<NodeId> members;
  for (const auto& [member, reply] : replies) {
    if (reply.is_done) {
      members.push_back(member);
    }
  }
  return members;
}

/// The stages of a flush. The client may get its answer in any stage. An epoch is the period
/// between two flushes of all databases, and a member that enters a new epoch empties its store.
///
///   Checking --> Walking: deletes key by key
///      |    \        ^
///      |     `-> Submitted --> Spreading: the log has decided an epoch
///      v
///   Holding --> Emptying: the members enter an epoch that no log has decided
///
/// In Holding, the members hold back new requests. A FLUSHDB is then checked again, so Holding may
/// lead to any stage that Checking leads to, or back to Checking for a retry.
enum class FlushStage : std::uint8_t { Checking, Holding, Submitted, Walking, Spreading, Emptying };

constexpr bool is_valid_transition(FlushStage from, FlushStage to) {
  switch (from) {
    case FlushStage::Checking:
      // The members must hold back new requests (Holding) before they empty their stores. Otherwise
      // the requests in flight would end with an unknown outcome.
      return to != FlushStage::Emptying && to != FlushStage::Spreading;
    case FlushStage::Holding:
      return to != FlushStage::Holding && to != FlushStage::Spreading;
    case FlushStage::Submitted:
      return to == from || to == FlushStage::Walking || to == FlushStage::Spreading;
    case FlushStage::Emptying:
      // Some stores may be empty already, so the flush cannot go back to an earlier stage. It
      // repeats Emptying until a majority of the stores is empty.
      return to == from;
    case FlushStage::Walking:
    case FlushStage::Spreading:
      break;
  }
  return false;
}

class RingFlush final : public ClientRequest {
 public:
  RingFlush(NodeContext& node, const FlushCollaborators& collaborators, Operation operation,
            OperationHandler done)
      : ClientRequest(node, ring::Consistency::DcEachSafeQuorum, std::move(done)),
        parts_(collaborators),
        operation_(std::move(operation)),
        received_at_(node.environment.now()) {}

 private:
  void enter(FlushStage stage) {
    KVF_CHECK(is_valid_transition(stage_, stage));
    stage_ = stage;
  }

  bool may_have_run() const { return stage_ == FlushStage::Emptying; }

  void attempt() override {
    members_.assign(node_.roster.others().begin(), node_.roster.others().end());
    members_.push_back(node_.self());
    std::erase_if(members_, [this](NodeId id) { return !node_.peers.is_responsive(id); });
    if (!is_majority(members_) && (may_have_run() || choose_strategy() != FlushStrategy::Walk)) {
      give_up();
    } else if (may_have_run()) {
      start_epoch();
    } else {
      enter(FlushStage::Checking);
      check();
    }
  }

  /// Whether `members` could accept a write of any key. For each range they must be a majority of
  /// its replicas in this datacenter, and in the datacenter that leads the logs.
  bool is_majority(std::span<const NodeId> members) const {
    const auto has_majority_in = [&](const Range& range, std::uint32_t datacenter) {
      return 2 * std::ranges::count_if(range.owners,
                                       [&](const Owner& owner) {
                                         return owner.datacenter == datacenter &&
                                                std::ranges::count(members, owner.id) != 0;
                                       }) >
             node_.layout().rack_count(datacenter);
    };
    return std::ranges::all_of(node_.layout().ranges(), [&](const Range& range) {
      return has_majority_in(range, range.local_datacenter()) &&
             (!parts_.directory.is_on() ||
              has_majority_in(range, parts_.directory.layout()->datacenter));
    });
  }

  /// Returns the single database to flush, or nothing if all databases are to be flushed. In a ring
  /// with only one database, FLUSHDB counts as a flush of all databases.
  std::optional<std::uint32_t> database() const {
    KeyQuery query;
    const bool spares_others =
        decode(operation_.command, query) && (query.database != 0 || check_.databases.size() > 1 ||
                                              parts_.protocol.common_databases().count != 1);
    return spares_others ? std::optional(query.database) : std::nullopt;
  }

  /// Whether FLUSHDB can go through the log, as a timestamp before which the database's keys count
  /// as deleted. The ring must have a list of members, because a node without one may not have met
  /// its ring yet. A majority, including the leader, must also have loaded the index of key
  /// versions into memory. A replica cannot erase the keys until it has loaded that index, and the
  /// log would stall meanwhile.
  bool can_apply_stamp() const {
    if (!node_.members.list().exists()) {
      return false;
    }
    const NodeId leader =
        parts_.directory.last_leader_of(parts_.directory.layout()->ranges.front());
    return is_majority(check_.indexed) && std::ranges::count(check_.indexed, leader) ==
                                              std::ranges::count(check_.consenting, leader);
  }

  FlushStrategy choose_strategy() const {
    const auto is_of_caches = [this](const Range& range) { return node_.peers.are_caches(range); };
    const bool gets_answers = parts_.transport.is_reachable() || node_.roster.others().empty();
    const bool has_one_log =
        node_.layout().is_one_group() && parts_.directory.is_on() && gets_answers;
    const bool is_first = database() == 0U;
    return choose_flush_strategy(
        {.spares_databases = database().has_value(),
         .are_others_empty = is_first && check_.databases.size() == 1 &&
                             check_.consenting.size() > node_.roster.others().size(),
         .has_unversioned_keys =
             is_first && std::ranges::any_of(node_.buckets.all(), &ring::BucketType::replicas_max),
         .can_apply_stamp = has_one_log && can_apply_stamp(),
         .has_range_of_caches = std::ranges::any_of(node_.layout().ranges(), is_of_caches),
         .has_one_log = has_one_log});
  }

  /// Asks the members whether their stores allow a flush, and continues with the FlushStrategy that
  /// their replies permit. A single store that forbids flushes stops the flush, because that is an
  /// operator's decision. A single store that has failed does not.
  void check() {
    poll_members(
        node_, members_, {},
        [this](const FlushReplies& replies) {
          return is_majority(FlushCheck(replies, operation_.is_flushall).consenting);
        },
        [this, self = shared_from_this()](const FlushReplies& replies) {
          check_ = FlushCheck(replies, operation_.is_flushall);
          const bool has_majority = is_majority(check_.consenting);
          const FlushStrategy strategy = choose_strategy();
          if (!check_.refusal.empty()) {
            answer(Outcome::Done, check_.refusal);
          } else if (!has_majority && !check_.failure.empty()) {
            answer(Outcome::Done, check_.failure);
          } else if (strategy == FlushStrategy::Walk) {
            walk();
          } else if (!has_majority) {
            retry_or_give_up();
          } else {
            members_ = check_.consenting;
            if (strategy == FlushStrategy::Log) {
              submit(log::flush_scope_of(database()));
            } else {
              stage_ == FlushStage::Holding ? start_epoch() : hold_requests();
            }
          }
        });
  }

  void walk() {
    enter(FlushStage::Walking);
    if (!operation_.command.empty()) {
      walk_ring(node_, parts_.directory, parts_.dispatcher, operation_, std::move(done_));
      return;
    }
    operation_.level = level_;
    walk_databases(0);
  }

  /// Deletes the keys of `database` page by page, and then those of each higher database.
  void walk_databases(std::uint32_t database) {
    operation_.command = encode(whole_walk(KeyQuery::Kind::Flush, database));
    walk_ring(node_, parts_.directory, parts_.dispatcher, operation_,
              [this, self = shared_from_this(), database](OperationResult&& result) {
                const auto next = check_.databases.upper_bound(database);
                if (result.outcome == Outcome::Done && result.reply.empty() &&
                    next != check_.databases.end()) {
                  walk_databases(*next);
                } else {
                  const bool is_partial = result.outcome == Outcome::NotExecuted && database != 0;
                  answer(is_partial ? Outcome::Unknown : result.outcome, std::move(result.reply));
                }
              });
  }

  void submit(log::FlushScope scope) {
    enter(FlushStage::Submitted);
    RequestBatch batch{.updates = 1, .is_flush = true, .flush_scope = scope};
    // The flush may have to wait for a leader, so has_left() checks before each attempt whether the
    // client has disconnected. Such a client may have reconnected and written new keys, which a
    // late flush would erase.
    batch.waiter = std::make_shared<RequestBatch::Waiter>();
    batch.waiter->has_left = [this, self = shared_from_this()] {
      return node_.environment.now() - received_at_ >= kUnattendedFlushTimeMax &&
             operation_.has_left && operation_.has_left();
    };
    parts_.dispatcher.submit(std::move(batch),
                             [this, self = shared_from_this(), scope](const BatchResult& results) {
                               on_submitted(scope, std::move(unpack_results(results).front()));
                             });
  }

  void on_submitted(log::FlushScope scope, OperationResult result) {
    Stamp stamp;
    if (result.outcome != Outcome::Done) {
      answer(result.outcome, std::move(result.reply));
    } else if (!decode(result.reply, stamp.time)) {
      answer(Outcome::Unknown);
    } else if (!stamp.is_zero()) {
      scope == log::kAllDatabases ? spread(stamp) : answer(Outcome::Done);
    } else if (++submissions_ < kFlushSubmissionsMax) {
      submit(scope);
    } else if (scope != log::kAllDatabases) {
      walk();
    } else {
      answer(Outcome::NotExecuted, "the leader has changed too often; repeat the command");
    }
  }

  /// Sends the members the stamp of a new flush (`epoch`), which makes them empty their stores.
  /// `done` receives the members that have confirmed that.
  void send_epoch(const Stamp& epoch, base::Callback<void(const std::vector<NodeId>&)> done) {
    poll_members(
        node_, members_, {.epoch = epoch},
        [this](const FlushReplies& replies) { return is_majority(emptied_members(replies)); },
        [self = shared_from_this(), finish = std::move(done)](const FlushReplies& replies) mutable {
          finish(emptied_members(replies));
        });
  }

  /// Makes the members empty their stores after the log has committed a flush of all databases. The
  /// present or any later leader would also do that by itself, but the client's reply waits for the
  /// members, so that the client's next read from a single replica (DC_ONE) finds nothing. Once one
  /// store has been emptied, the flush is permanent, even if all other members lose the log entry.
  void spread(const Stamp& epoch) {
    enter(FlushStage::Spreading);
    send_epoch(epoch, [this, epoch](const std::vector<NodeId>& emptied) {
      const bool is_stored = !emptied.empty() || node_.state.get().epoch >= epoch;
      answer(is_stored ? Outcome::Done : Outcome::Unknown);
    });
  }

  /// Asks the members to hold back new client requests, in preparation for emptying their stores.
  /// Emptying the stores also ends the current replicated logs, so any request that was still in
  /// flight would have an unknown outcome.
  void hold_requests() {
    enter(FlushStage::Holding);
    poll_members(
        node_, members_, {.holds_requests = true}, [](const FlushReplies&) { return true; },
        [this, self = shared_from_this()](const FlushReplies&) {
          // This FLUSHDB is about to empty the whole stores, because no other database had keys.
          // Check that again, since another database may have received a key in the meantime.
          database() ? check() : start_epoch();
        });
  }

  /// Makes the members empty their stores without a log entry, by sending them the timestamp of a
  /// new flush (an epoch). A member that has already applied a flush with a later timestamp
  /// refuses, because it may have acknowledged writes since that flush. If no majority confirms,
  /// this node tries again with a later timestamp.
  void start_epoch() {
    enter(FlushStage::Emptying);
    send_epoch(node_.clock.next(), [this](const std::vector<NodeId>& emptied) {
      is_majority(emptied) ? answer(Outcome::Done) : retry_or_give_up();
    });
  }

  void retry_or_give_up() {
    if (!retry()) {
      give_up();
    }
  }

  void give_up() { answer(may_have_run() ? Outcome::Unknown : Outcome::NotExecuted); }

  const FlushCollaborators parts_;
  Operation operation_;
  const base::SteadyTime received_at_;
  std::vector<NodeId> members_;
  FlushCheck check_;  // The members' replies to the latest check().
  unsigned submissions_ = 0;
  FlushStage stage_ = FlushStage::Checking;
};

}  // namespace

void coordinate_flush(NodeContext& node, const FlushCollaborators& collaborators,
                      Operation operation, OperationHandler done) {
  std::make_shared<RingFlush>(node, collaborators, std::move(operation), std::move(done))->run();
}

}  // namespace kvferry::convergence
