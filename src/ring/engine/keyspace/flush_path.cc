#include "ring/engine/keyspace/flush_path.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/keyspace/flush_plan.h"
#include "ring/engine/keyspace/ring_walk.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The second submission of a flush finds the leader waiting for it, unless the leader has changed.
constexpr unsigned kFlushSubmissionsMax = 8;
/// A client may send a flush and leave, so its flush goes on for this long. A node that loses its
/// majority waits longer than this before it closes its clients' connections.
constexpr base::Millis kUnattendedFlushTimeMax{1'000};

class RingFlush final : public ClientRequest {
 public:
  RingFlush(NodeContext& node, const FlushCollaborators& collaborators, Operation operation,
            OperationHandler done)
      : ClientRequest(node, ring::Consistency::DcEachSafeQuorum, std::move(done)),
        parts_(collaborators),
        operation_(std::move(operation)),
        received_at_(node.environment.now()) {}

 private:
  void attempt() override {
    members_.assign(node_.roster.others().begin(), node_.roster.others().end());
    members_.push_back(node_.self());
    const auto is_away = [this](NodeId id) { return !node_.peers.is_responsive(id); };
    const bool has_all = std::erase_if(members_, is_away) == 0;
    is_complete_ = has_all;
    if (may_have_run_) {
      has_all ? start_epoch() : give_up();
    } else if (has_all || choose_way() == FlushWay::Walk) {
      check([this](FlushWay way) { way == FlushWay::Log ? submit() : hold_requests(); });
    } else {
      give_up();
    }
  }

  /// In a ring with one database, FLUSHDB is the same as FLUSHALL.
  bool is_flushdb() const {
    return !operation_.command.empty() && parts_.protocol.common_databases().count > 1;
  }

  FlushWay choose_way() const {
    KeyQuery query;
    const auto is_of_caches = [this](const Range& range) { return node_.peers.are_caches(range); };
    const bool gets_answers = parts_.transport.is_reachable() || node_.roster.others().empty();
    // On Redis servers, a FLUSHDB always deletes by pages.
    const StoreOpening& store = node_.state.opening();
    const bool is_embedded = store.is_volatile || store.format == kDurableFormat;
    const bool may_have_others =
        databases_.size() > 1 || (is_flushdb() && !(is_embedded && is_complete_));
    return choose_flush_way(
        {.spares_databases =
             decode(operation_.command, query) && (query.database != 0 || may_have_others),
         .spares_empty_databases = is_flushdb(),
         .has_one_datacenter = node_.layout().datacenters().size() == 1,
         .has_range_of_caches = std::ranges::any_of(node_.layout().ranges(), is_of_caches),
         .has_one_log = node_.layout().is_one_group() && parts_.directory.is_on() && gets_answers,
         .has_earlier_release = node_.peers.lacks_flush_protocol()});
  }

  /// Asks the members' stores, and calls `go_on` if the flush can be atomic.
  void check(base::Callback<void(FlushWay)> go_on) {
    if (parts_.directory.is_on() && is_flushdb()) {
      const LogRange& range = parts_.directory.layout()->ranges.front();
      checked_position_ = encode(parts_.routes.route_of(range).submitter.position());
    }
    check_flush(
        node_, members_, operation_.is_flushall,
        [this, self = shared_from_this(), next = std::move(go_on)](FlushCheck&& check) mutable {
          databases_ = std::move(check.databases);
          is_complete_ = is_complete_ && check.have_all_answered;
          const FlushWay way = choose_way();
          if (!check.refusal.empty()) {
            answer(Outcome::Done, std::move(check.refusal));
          } else if (way == FlushWay::Walk) {
            walk();
          } else if (!is_complete_) {
            retry_or_give_up();
          } else {
            next(FlushWay{way});
          }
        });
  }

  /// A FLUSHDB must not erase a key that another database has got since the last check.
  void check_again(base::Callback<void()> go_on) {
    if (is_flushdb()) {
      check([next = std::move(go_on)](FlushWay /*way*/) mutable { next(); });
    } else {
      go_on();
    }
  }

  void walk() {
    if (!operation_.command.empty()) {
      walk_ring(node_, parts_.directory, parts_.dispatcher, operation_, std::move(done_));
      return;
    }
    operation_.level = level_;
    walk_databases(0);
  }

  /// Deletes the keys of the databases from `database` on.
  void walk_databases(std::uint32_t database) {
    operation_.command = encode(whole_walk(KeyQuery::Kind::Flush, database));
    walk_ring(
        node_, parts_.directory, parts_.dispatcher, operation_,
        [this, self = shared_from_this(), database](OperationResult&& result) {
          const auto next = databases_.upper_bound(database);
          if (result.outcome == Outcome::Done && result.reply.empty() && next != databases_.end()) {
            walk_databases(*next);
          } else {
            const bool is_partial = result.outcome == Outcome::NotExecuted && database != 0;
            answer(is_partial ? Outcome::Unknown : result.outcome, std::move(result.reply));
          }
        });
  }

  /// The log takes a FLUSHDB only at the position from before the last check, so the leader's store
  /// has been checked with all the entries that precede the flush.
  void submit() {
    // A client that has given up may be writing again, and the flush would erase those keys.
    if (node_.environment.now() - received_at_ >= kUnattendedFlushTimeMax && operation_.has_left &&
        operation_.has_left()) {
      answer(Outcome::NotExecuted, "the client has disconnected");
      return;
    }
    parts_.dispatcher.submit({.updates = 1, .is_flush = true, .flush_condition = checked_position_},
                             [this, self = shared_from_this()](const BatchResult& results) {
                               OperationResult result = std::move(unpack_results(results).front());
                               Stamp epoch;
                               if (result.outcome != Outcome::Done) {
                                 answer(result.outcome, std::move(result.reply));
                               } else if (!decode(result.reply, epoch.time)) {
                                 answer(Outcome::Unknown);
                               } else if (!epoch.is_zero()) {
                                 spread(epoch);
                               } else if (++submissions_ < kFlushSubmissionsMax) {
                                 check_again([this] { submit(); });
                               } else if (is_flushdb()) {
                                 walk();
                               } else {
                                 answer(Outcome::NotExecuted,
                                        "the leader has changed too often; repeat the command");
                               }
                             });
  }

  /// The log has decided, so any leader would complete the flush. The client still waits for the
  /// members, so that its reads at DC_ONE find nothing. One emptied store makes the flush last,
  /// even if all others lose the entry.
  void spread(const Stamp& epoch) {
    const auto is_stored = std::make_shared<bool>(false);
    const auto join = Join::start([this, self = shared_from_this(), is_stored, epoch](bool) {
      answer(*is_stored || node_.state.get().epoch >= epoch ? Outcome::Done : Outcome::Unknown);
    });
    for (const NodeId member : members_) {
      node_.messenger.call(member, Flush{.epoch = epoch},
                           [is_stored, step = join->branch()](const FlushReply* reply) {
                             *is_stored = *is_stored || (reply != nullptr && reply->is_done);
                             step(true);
                           });
    }
    join->close();
  }

  /// Asks all members to hold new requests back first. An epoch ends the logs, which would leave
  /// the outcome of their open requests unknown.
  void hold_requests() {
    const auto join = Join::start([this, self = shared_from_this()](bool /*is_done*/) {
      check_again([this] { start_epoch(); });
    });
    for (const NodeId member : members_) {
      if (node_.members.is_of_this_release(member)) {
        node_.messenger.call(member, Flush{.holds_requests = true},
                             [step = join->branch()](const FlushReply* /*reply*/) { step(true); });
      }
    }
    join->close();
  }

  void start_epoch() {
    may_have_run_ = true;
    // A member refuses an epoch below its own, which may already hold acknowledged writes.
    const auto join = Join::start([this, self = shared_from_this()](bool is_done) {
      is_done ? answer(Outcome::Done) : retry_or_give_up();
    });
    const Flush request{.epoch = node_.clock.next()};
    for (const NodeId member : members_) {
      node_.messenger.call(member, request, [step = join->branch()](const FlushReply* reply) {
        step(reply != nullptr && reply->is_done);
      });
    }
    join->close();
  }

  void retry_or_give_up() {
    if (!retry()) {
      give_up();
    }
  }

  void give_up() { answer(may_have_run_ ? Outcome::Unknown : Outcome::NotExecuted); }

  const FlushCollaborators parts_;
  Operation operation_;
  const base::SteadyTime received_at_;
  std::vector<NodeId> members_;
  std::set<std::uint32_t> databases_;  // As in FlushCheck.
  bool is_complete_ = false;           // All members are up, and have answered each check.
  std::string checked_position_;       // It is empty unless this is a FLUSHDB.
  unsigned submissions_ = 0;
  bool may_have_run_ = false;  // Some member may have entered an epoch that no log has decided.
};

}  // namespace

void check_flush(NodeContext& node, std::span<const NodeId> members, bool is_flushall,
                 base::Callback<void(FlushCheck&&)> done) {
  const auto check = std::make_shared<FlushCheck>();
  const auto join = Join::start([check, finish = std::move(done)](bool is_answered) mutable {
    check->have_all_answered = is_answered;
    finish(std::move(*check));
  });
  for (const NodeId member : members) {
    node.messenger.call(
        member, Flush{}, [check, is_flushall, step = join->branch()](const FlushReply* reply) {
          if (reply != nullptr && reply->refusals && check->refusal.empty()) {
            const FlushRefusals& found = *reply->refusals;
            check->refusal = is_flushall && !found.flushall.empty() ? found.flushall : found.any;
          }
          if (reply != nullptr && reply->databases) {
            check->databases.insert(reply->databases->begin(), reply->databases->end());
          }
          step(reply != nullptr);
        });
  }
  join->close();
}

void coordinate_flush(NodeContext& node, const FlushCollaborators& collaborators,
                      Operation operation, OperationHandler done) {
  std::make_shared<RingFlush>(node, collaborators, std::move(operation), std::move(done))->run();
}

void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond) {
  if (request.is_cold_start.value_or(false)) {
    // The sender has checked the stores. A further wait would let a status bring the epoch first.
    node.state.start_cold(request.epoch, sender);
    FlushReply reply;
    respond(&reply);
    return;
  }
  if (request.holds_requests.value_or(false)) {
    routes.hold([finish = std::move(respond)]() mutable {
      FlushReply reply;
      finish(&reply);
    });
    return;
  }
  auto proceed = [&node, sender, epoch = request.epoch,
                  respond = std::move(respond)](FlushRefusals&& refusals) mutable {
    if (epoch.is_zero()) {
      const bool is_known = refusals.outcome == StoreOutcome::Done;
      const NodeStatus* const status = node.peers.status(sender);
      FlushReply reply;
      if (sender == node.self() || (status != nullptr && status->offers_flush)) {
        reply.databases = std::exchange(refusals.databases, {});
      }
      reply.refusals = std::move(refusals);
      respond(is_known ? &reply : nullptr);
    } else if (!refusals.any.empty()) {
      respond(nullptr);  // A coordinator of an earlier release does not ask first.
    } else {
      node.state.flush(epoch, sender, [finish = std::move(respond)](bool is_done) mutable {
        FlushReply reply{.is_done = is_done};
        finish(&reply);
      });
    }
  };
  if (node.state.is_unknown() || node.state.is_closed()) {
    proceed({});
  } else {
    node.store.check_wipe(std::move(proceed));
  }
}

}  // namespace kvferry::convergence
