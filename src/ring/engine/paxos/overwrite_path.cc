#include "ring/engine/paxos/overwrite_path.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "ring/engine/paxos/client_request.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

class Overwrite final : public ClientRequest {
 public:
  Overwrite(NodeContext& node, UpdateSender& update_sender, HintSender& hint_sender,
            Operation operation, OperationHandler done)
      : ClientRequest(node, operation.level, std::move(done)),
        update_sender_(update_sender),
        hint_sender_(hint_sender),
        request_{.key = std::move(operation.keys.front()),
                 .command = std::move(operation.command)} {}

 private:
  bool is_dc_one() const noexcept { return level_ == ring::Consistency::DcOne; }

  void attempt() override {
    range_ = &layout_->range_of(request_.key);
    const Demand needed = demand(*range_);
    const auto is_responsive = [this](const Owner& one) {
      return node_.peers.is_responsive(one.id);
    };
    if (is_dc_one() ? std::ranges::none_of(range_->owners, is_responsive)
                    : !node_.peers.can_reach(*range_, needed)) {
      if (may_have_run_) {
        answer(Outcome::Unknown);
      } else {
        give_up_unreachable();
      }
      node_.counters.direct_overwrites += is_answered() ? 1U : 0U;
      return;
    }
    if (!is_dc_one() && update_sender_.is_contended(request_.key)) {
      submit();
      return;
    }
    request_.stamp = node_.clock.next();
    tally_.emplace(*range_, needed, node_.settings.has(Safeguard::EqualViews));
    best_ = {};
    is_decided_ = false;
    is_sending_ = true;
    for (std::size_t i = 0; i < range_->owners.size(); ++i) {
      const NodeId owner = range_->owners[i].id;
      node_.messenger.call(owner, request_,
                           [this, self = shared_from_this(), i, owner, stamp = request_.stamp](
                               PutReply* reply, bool may_have_run) {
                             note(owner, stamp, reply, may_have_run);
                             if (stamp == request_.stamp && !is_decided_) {
                               on_reply(i, reply);
                             }
                           });
    }
    is_sending_ = false;
    free_command();
  }

  /// Frees the client's command, with its value, once the client has been answered. A request to a
  /// silent replica keeps this object alive until that request times out.
  void free_command() {
    if (is_answered() && !is_sending_) {
      std::string().swap(request_.command);
    }
  }

  void finish(Outcome outcome, std::string reply) {
    answer(outcome, std::move(reply));
    free_command();
  }

  /// Advances the clock past the stamp in a replica's reply, and stores a hint (a note for later
  /// repair) if the replica has not stored the write. It runs for every reply, even after the
  /// client has been answered.
  void note(NodeId owner, const Stamp& stamp, const PutReply* reply, bool may_have_run) {
    may_have_run_ = may_have_run_ || may_have_run || reply != nullptr;
    if (reply != nullptr) {
      node_.clock.observe(reply->vote.bound);
    }
    if (reply == nullptr || !reply->is_stored) {
      hint_sender_.add(owner, {&request_.key, 1}, {.stamp = stamp});
    }
  }

  void on_reply(std::size_t owner, PutReply* reply) {
    QuorumTally& tally =
        *tally_;  // NOLINT(bugprone-unchecked-optional-access): attempt() has set it
    tally.record(owner, reply == nullptr ? Vote{} : reply->vote);
    if (reply != nullptr && !reply->reply.empty()) {
      const auto rank = [](const PutReply& one) {
        return std::tuple(!one.reply.empty(), one.is_stored, one.vote.is_granted(), one.previous);
      };
      if (rank(*reply) > rank(best_)) {
        best_ = std::move(*reply);
      }
    }
    if (is_dc_one()) {
      decide_by_nearest(tally);
    } else {
      decide_by_quorum(tally);
    }
  }

  bool awaits_own_rack(const QuorumTally& tally) const {
    return tally.is_pending(0) && node_.peers.is_responsive(range_->owners.front().id);
  }

  void decide_by_quorum(const QuorumTally& tally) {
    if (!tally.has_quorum()) {
      if (!tally.is_possible()) {
        fall_back(tally);
      }
      return;
    }
    node_.silence.on_quorum(*range_, demand(*range_), tally);
    if (!awaits_own_rack(tally)) {
      acknowledge();
    } else if (!std::exchange(is_in_grace_, true)) {
      // Wait briefly for the replica in the client's rack, so that a following read at DC_ONE finds
      // the write.
      node_.environment.after(node_.settings.own_rack_grace, [this, weak = weak_from_this()] {
        if (const auto self = weak.lock(); self != nullptr && !is_decided_) {
          acknowledge();
        }
      });
    }
  }

  void decide_by_nearest(const QuorumTally& tally) {
    if (awaits_own_rack(tally)) {
      return;
    }
    const bool is_refused_nearby = tally.vote(0).kind == Vote::Kind::Refuses;
    const bool has_vote = best_.vote.is_granted();
    if (!is_refused_nearby && !has_vote && !tally.is_complete()) {
      return;
    }
    if (!is_refused_nearby && (has_vote || (best_.is_stored && !tally.has_refusal()))) {
      acknowledge();
    } else if (tally.has_refusal() && restamps_ < kRestampsMax) {
      ++restamps_;
      is_decided_ = true;
      node_.environment.after(base::Millis(0), [self = shared_from_this()] { self->run(); });
    } else {
      fall_back(tally);
    }
  }

  void acknowledge() {
    is_decided_ = true;
    ++node_.counters.direct_overwrites;
    // If a Paxos leader has just updated the key, send the next overwrites through that leader.
    // Each overwrite that goes straight to the replicas forces the leader to repeat Paxos's prepare
    // phase.
    if (best_.previous.count != 0 &&
        request_.stamp.unix_ms() - best_.previous.stamp.unix_ms() < kLedRecently.count()) {
      update_sender_.note_leader_activity(*range_, request_.key);
    }
    finish(Outcome::Done, std::move(best_.reply));
  }

  void fall_back(const QuorumTally& tally) {
    is_decided_ = true;
    if (tally.has_refusal()) {
      update_sender_.mark_contended(request_.key);
    } else if (!best_.is_stored && !best_.reply.empty()) {
      ++node_.counters.direct_overwrites;
      // The store has refused the command, so return the store's error to the client.
      finish(Outcome::Done, std::move(best_.reply));
      return;
    }
    if (tally.has_view_mismatch()) {
      node_.announce();
    }
    submit();
  }

  void submit() {
    ++node_.counters.leader_overwrites;
    update_sender_.submit(
        {.kind = Operation::Kind::Overwrite,
         .level = level_,
         .keys = {request_.key},
         .command = request_.command},
        request_.stamp, [this, self = shared_from_this()](OperationResult&& result) {
          const bool is_unknown =
              result.outcome == Outcome::NotExecuted && !request_.stamp.is_zero();
          finish(is_unknown ? Outcome::Unknown : result.outcome, std::move(result.reply));
        });
  }

  UpdateSender& update_sender_;
  HintSender& hint_sender_;
  Put request_;
  const Range* range_ = nullptr;
  std::optional<QuorumTally> tally_;
  PutReply best_;
  unsigned restamps_ = 0;
  bool may_have_run_ = false;
  bool is_decided_ = false;
  bool is_in_grace_ = false;
  bool is_sending_ = false;
};

}  // namespace

void coordinate_overwrite(NodeContext& node, UpdateSender& update_sender, HintSender& hint_sender,
                          Operation operation, OperationHandler done) {
  KVF_AUDIT(operation.kind == Operation::Kind::Overwrite && operation.keys.size() == 1);
  std::make_shared<Overwrite>(node, update_sender, hint_sender, std::move(operation),
                              std::move(done))
      ->run();
}

}  // namespace kvferry::convergence
