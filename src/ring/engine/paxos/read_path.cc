#include "ring/engine/paxos/read_path.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/paxos/ports.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// Ranks the replicas' states of a key by version. At equal versions, a key that is present beats a
/// key that was evicted.
std::pair<Version, bool> rank_of(const KeyState& state) {
  return {state.version, state.is_present()};
}

class NearestRead final : public ClientRequest {
 public:
  NearestRead(NodeContext& node, const LogFacts& logs, Operation operation, OperationHandler done)
      : ClientRequest(node, operation.level, std::move(done)),
        logs_(logs),
        request_{.keys = std::move(operation.keys), .command = std::move(operation.command)} {}

 private:
  void attempt() override {
    const Range& range = layout_->range_of(request_.keys.front());
    owners_.clear();
    for (const Owner& owner : range.owners) {
      owners_.push_back(owner.id);
    }
    // Ask a replica last if its data may be wrong, because it refuses writes, is resynchronizing a
    // range from the leader, or distrusts its store. A local replica whose data is merely old still
    // comes before the replicas of other datacenters.
    std::ranges::stable_sort(owners_, {}, [&](NodeId id) {
      const bool is_copying = logs_.is_copying(id);
      const bool may_be_wrong = node_.peers.refuses_writes(id) || node_.peers.is_doubted(id) ||
                                (is_copying && !logs_.is_only_behind(id));
      return std::tuple(may_be_wrong, range.find(id)->datacenter != range.local_datacenter(),
                        is_copying && !may_be_wrong);
    });
    next_ = 0;
    is_anyone_down_ = false;
    ask_next();
  }

  void ask_next() {
    for (; next_ < owners_.size(); ++next_) {
      const NodeId owner = owners_[next_];
      if (node_.peers.is_responsive(owner)) {
        ++next_;
        node_.messenger.call(owner, request_, [this, self = shared_from_this()](ReadReply* reply) {
          on_reply(reply);
        });
        return;
      }
      is_anyone_down_ = true;
    }
    // No replica with complete data has answered. `last_resort_` may hold the reply of a replica
    // that is still copying its data, and so may lack a key that exists. If that reply says "not
    // found", it is returned only if a retry cannot give a better answer.
    const bool may_improve = !has_hit_ && (!is_anyone_down_ || node_.peers.is_settling());
    if (!may_improve && !last_resort_.empty()) {
      answer(Outcome::Done, std::move(last_resort_));
    } else if (!may_improve || !retry()) {
      answer(Outcome::NotExecuted);
    }
  }

  void on_reply(ReadReply* reply) {
    if (reply != nullptr && !reply->reply.empty()) {
      if (reply->vote.is_granted() || reply->keys.empty()) {
        answer(Outcome::Done, std::move(reply->reply));
        return;
      }
      if (!has_hit_) {
        has_hit_ = std::ranges::all_of(reply->keys, &KeyState::is_present);
        last_resort_ = std::move(reply->reply);
      }
    }
    ask_next();
  }

  const LogFacts& logs_;
  Read request_;
  std::vector<NodeId> owners_;
  std::size_t next_ = 0;
  std::string last_resort_;
  bool has_hit_ = false;
  bool is_anyone_down_ = false;
};

class QuorumRead final : public ClientRequest {
 public:
  QuorumRead(NodeContext& node, UpdateSender& update_sender, HintSender& hint_sender,
             Operation operation, OperationHandler done)
      : ClientRequest(node, operation.level, std::move(done)),
        update_sender_(update_sender),
        hint_sender_(hint_sender),
        request_{.keys = std::move(operation.keys), .command = std::move(operation.command)} {}

 private:
  void attempt() override {
    range_ = &layout_->range_of(request_.keys.front());
    const Demand needed = demand(*range_);
    if (!node_.peers.can_reach(*range_, needed)) {
      give_up_unreachable();
      return;
    }
    tally_.emplace(*range_, needed, node_.settings.has(Safeguard::EqualViews));
    replies_.assign(range_->owners.size(), {});
    request_.at_least.clear();
    is_decided_ = false;
    ++round_;
    for (std::size_t i = 0; i < range_->owners.size(); ++i) {
      if (!needed.includes(range_->owners[i].datacenter)) {
        on_reply(i, nullptr);
        continue;
      }
      node_.messenger.call(range_->owners[i].id, request_,
                           [this, self = shared_from_this(), i, round = round_](ReadReply* reply) {
                             if (round == round_) {
                               on_reply(i, reply);
                             }
                           });
    }
  }

  void on_reply(std::size_t owner, ReadReply* reply) {
    QuorumTally& tally =
        *tally_;  // NOLINT(bugprone-unchecked-optional-access): attempt() has set it
    const bool is_vote = is_sound_vote(reply);
    tally.record(owner, is_vote ? reply->vote : Vote{});
    if (is_vote) {
      replies_[owner] = std::move(*reply);
    } else if (reply != nullptr && reply->keys.empty() && !reply->reply.empty()) {
      store_error_ = std::move(reply->reply);
    }
    if (!is_decided_ && tally.has_quorum() && has_trusted_values()) {
      is_decided_ = true;
      node_.silence.on_quorum(*range_, demand(*range_), tally);
      decide();
    } else if (!is_decided_ && (!tally.is_possible() || tally.is_complete())) {
      is_decided_ = true;
      if (tally.has_view_mismatch()) {
        node_.announce();
      }
      fail();
    }
    if (tally.is_complete() && hint_sender_.repairs_reads()) {
      repair();
    }
    // Once the client has its answer, free the values in the replies. A request to a replica that
    // does not answer keeps this object alive until that request times out.
    for (std::size_t i = 0; is_answered() && i < replies_.size(); ++i) {
      std::string().swap(replies_[i].reply);
    }
  }

  bool is_sound_vote(const ReadReply* reply) const {
    return reply != nullptr && reply->vote.is_granted() && !reply->reply.empty() &&
           reply->keys.size() == request_.keys.size();
  }

  static bool has_values(const ReadReply& reply) {
    return !reply.keys.empty() && !reply.defers.value_or(false);
  }

  /// Whether each key's highest version has come from a replica that trusts its stored values. If
  /// not, the read waits for further replies.
  bool has_trusted_values() const {
    for (std::size_t key = 0; key < request_.keys.size(); ++key) {
      if (!has_values(best_reply(key))) {
        return false;
      }
    }
    return true;
  }

  void fail() {
    if (!store_error_.empty()) {
      answer(Outcome::Done, std::move(store_error_));
    } else if (!retry()) {
      answer(Outcome::NotExecuted);
    }
  }

  const ReadReply& best_reply(std::size_t key) const {
    const auto merit_of = [key](const ReadReply& reply) {
      return std::tuple(reply.keys[key].version, has_values(reply), rank_of(reply.keys[key]));
    };
    const ReadReply* best = nullptr;
    for (const ReadReply& reply : replies_) {
      if (!reply.keys.empty() && (best == nullptr || merit_of(reply) > merit_of(*best))) {
        best = &reply;
      }
    }
    KVF_CHECK(best != nullptr);
    return *best;
  }

  const KeyState& best_state(std::size_t key) const { return best_reply(key).keys[key]; }

  void decide() {
    const auto is_best = [this](const ReadReply& reply) {
      for (std::size_t key = 0; key < reply.keys.size(); ++key) {
        if (rank_of(reply.keys[key]) != rank_of(best_state(key))) {
          return false;
        }
      }
      return has_values(reply);
    };
    const auto best = std::ranges::find_if(replies_, is_best);
    if (!has_tried_adoption_ && needs_adoption()) {
      adopt();
    } else if (std::vector<Version> doubted = find_purged_versions();
               !doubted.empty() && doubted != doubted_) {
      doubted_ = std::move(doubted);
      node_.environment.after(base::Millis(0), [self = shared_from_this()] { self->run(); });
    } else if (best != replies_.end()) {
      answer(Outcome::Done, std::move(best->reply));
    } else if (has_unversioned_key()) {
      // No single replica has the latest value of every key. read_after_catching_up() would make
      // one replica fetch what it lacks, but it can ask only for keys that have a version, and one
      // of these keys has none. The read therefore fails.
      fail();
    } else {
      read_after_catching_up();
    }
  }

  /// Returns the highest reported version of each key that may have been deleted during this read.
  /// One replica may have replied with the old value just before the delete reached it, and another
  /// may have replied with no version at all after it had purged the delete's tombstone. The old
  /// value would then wrongly win. The caller therefore reads the keys again, and believes a
  /// version that the second read reports too.
  std::vector<Version> find_purged_versions() const {
    std::vector<Version> versions;
    for (std::size_t key = 0; key < request_.keys.size(); ++key) {
      const Version& best = best_state(key).version;
      const auto may_have_purged = [&](const ReadReply& reply) {
        return !reply.keys.empty() && reply.keys[key].version.is_zero() &&
               best.stamp <= reply.vote.bound;
      };
      if (!best.is_zero() && std::ranges::any_of(replies_, may_have_purged) &&
          node_.settings.has(Safeguard::PurgeDelay)) {
        versions.push_back(best);
      }
    }
    return versions;
  }

  bool has_unversioned_key() const {
    for (std::size_t key = 0; key < request_.keys.size(); ++key) {
      if (best_state(key).version.is_zero() && best_state(key).is_present()) {
        return true;
      }
    }
    return false;
  }

  /// Whether one of the keys exists without a version, and the replicas' replies differ. Nothing
  /// then shows which reply is newer, so the key must be given a version before the read can
  /// answer.
  bool needs_adoption() const {
    const ReadReply& first = *std::ranges::find_if(replies_, has_values);
    return has_unversioned_key() && std::ranges::any_of(replies_, [&](const ReadReply& reply) {
             return has_values(reply) && reply.reply != first.reply;
           });
  }

  void adopt() {
    has_tried_adoption_ = true;
    update_sender_.submit(
        {.kind = Operation::Kind::Update, .level = kReconcileLevel, .keys = request_.keys}, {},
        [this, self = shared_from_this()](OperationResult&& /*result*/) {
          node_.environment.after(base::Millis(0), [self] { self->run(); });
        });
  }

  /// Makes one replica copy the versions that it lacks, and then reads from that replica. It is
  /// needed if no single replica has the highest version of every key.
  void read_after_catching_up() {
    Read request = request_;
    for (std::size_t key = 0; key < request.keys.size(); ++key) {
      request.at_least.push_back(best_state(key).version);
    }
    const auto voter = std::ranges::find_if(replies_, has_values);
    const NodeId owner = range_->owners[static_cast<std::size_t>(voter - replies_.begin())].id;
    node_.messenger.call(
        owner, request,
        [this, self = shared_from_this(), wanted = request.at_least](ReadReply* reply) {
          if (is_sound_vote(reply) && has_values(*reply) &&
              std::ranges::equal(reply->keys, wanted, std::greater_equal(), &KeyState::version)) {
            answer(Outcome::Done, std::move(reply->reply));
          } else {
            fail();
          }
        });
  }

  void repair() {
    for (std::size_t owner = 0; owner < replies_.size(); ++owner) {
      for (std::size_t key = 0; key < replies_[owner].keys.size(); ++key) {
        const Version& best = best_state(key).version;
        if (replies_[owner].keys[key].version < best && !best.is_logged()) {
          hint_sender_.add_read_repair(range_->owners[owner].id, {request_.keys[key], best});
        }
      }
    }
  }

  UpdateSender& update_sender_;
  HintSender& hint_sender_;
  Read request_;
  const Range* range_ = nullptr;
  std::optional<QuorumTally> tally_;
  // The replies, indexed like Range::owners. Only the replies of replicas that voted have keys.
  std::vector<ReadReply> replies_;
  // The versions that may belong to keys that were deleted during the read (see
  // find_purged_versions()), and because of which the keys are being read again.
  std::vector<Version> doubted_;
  std::string store_error_;
  unsigned round_ = 0;
  bool is_decided_ = false;
  bool has_tried_adoption_ = false;
};

}  // namespace

void coordinate_read(NodeContext& node, UpdateSender& update_sender, HintSender& hint_sender,
                     const LogFacts& logs, Operation operation, OperationHandler done) {
  KVF_AUDIT(operation.kind == Operation::Kind::Read);
  if (operation.level == ring::Consistency::DcOne) {
    std::make_shared<NearestRead>(node, logs, std::move(operation), std::move(done))->run();
  } else {
    std::make_shared<QuorumRead>(node, update_sender, hint_sender, std::move(operation),
                                 std::move(done))
        ->run();
  }
}

}  // namespace kvferry::convergence
