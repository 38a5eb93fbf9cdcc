#include "ring/engine/paxos/follower.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/key_comparison.h"
#include "ring/engine/paxos/locked_operation.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
class PaxosFollower::PutOperation final : public LockedOperation {
 public:
  PutOperation(PaxosFollower& follower, Put request, Respond<PutReply> respond)
      : LockedOperation(follower.node_, follower.replica_, follower.acceptor_),
        request_(std::move(request)),
        respond_(std::move(respond)) {}

  void run() {
    node_.clock.observe(request_.stamp);
    start({&request_.key, 1}, Detail::VersionOnly, Admission::Recovering);
  }

 private:
  /// Writes at once if the write's timestamp is known to be later than the key's stored version.
  /// That saves the round trip to the store that would read the version.
  void on_locked(Detail detail) override {
    if (is_current() && node_.records.is_below(request_.key, request_.stamp) &&
        replica_.may_apply(request_.key, request_.stamp)) {
      write();
    } else {
      inspect(detail);
    }
  }

  void proceed() override {
    const Version version{.stamp = request_.stamp};
    reply_.previous = states_.front().version;
    if (version <= reply_.previous || !replica_.may_apply(request_.key, request_.stamp)) {
      reply_.is_stored = version <= reply_.previous;
      node_.counters.conflicts += version < reply_.previous ? 1U : 0U;
      finish(vote(!node_.settings.has(Safeguard::VoteBound)));
      return;
    }
    write();
  }

  Stamp key_bound() const { return acceptor_.bound(request_.key, reply_.previous); }

  void write() {
    const bool is_granted =
        request_.stamp > key_bound() || !node_.settings.has(Safeguard::VoteBound);
    replica_.write({.keys = keys_,
                    .version = {.stamp = request_.stamp},
                    .commands = {&request_.command, 1},
                    .is_overwrite = true,
                    .before = states_},
                   [this, self = shared_from_this(), is_granted](Written&& written) {
                     reply_.is_stored = written.outcome == StoreOutcome::Done;
                     if (!written.replies.empty()) {
                       reply_.reply = std::move(written.replies.front());
                     }
                     reply_.previous = reply_.is_stored ? written.previous : reply_.previous;
                     finish(reply_.is_stored ? vote(is_granted, key_bound()) : Vote{});
                   });
  }

  void finish(const Vote& vote) {
    reply_.vote = vote;
    respond_(&reply_);
    unlock();
  }

  void abstain() override { respond_(&reply_); }

  Put request_;
  PutReply reply_;
  Respond<PutReply> respond_;
};

/// Serves a Read. It takes no lock, because the store reads a key's version and value atomically.
class PaxosFollower::ReadOperation : public std::enable_shared_from_this<ReadOperation> {
 public:
  ReadOperation(PaxosFollower& follower, Read request, Respond<ReadReply> respond)
      : node_(follower.node_),
        puller_(follower.puller_),
        acceptor_(follower.acceptor_),
        request_(std::move(request)),
        respond_(std::move(respond)),
        generation_(node_.state.generation()) {}

  void run() {
    if (request_.at_least.empty()) {
      admit();
      return;
    }
    std::vector<Record> wanted;
    wanted.reserve(request_.keys.size());
    for (std::size_t i = 0; i < request_.keys.size(); ++i) {
      wanted.push_back({request_.keys[i], request_.at_least[i]});
    }
    puller_.catch_up(std::move(wanted), node_.self(), RepairCause::Read,
                     [self = shared_from_this()](bool /*has_all*/) { self->admit(); });
  }

 private:
  void admit() {
    acceptor_.admit(request_.keys, [this, self = shared_from_this()](Admission admission) {
      if (admission == Admission::None) {
        respond_(nullptr);
        return;
      }
      auto done = [this, self, admission](Inspection&& found) {
        finish(admission, std::move(found));
      };
      if (request_.command.empty()) {
        node_.store.inspect(request_.keys, Detail::VersionOnly, std::move(done));
      } else {
        node_.store.read(request_.keys, request_.command, std::move(done));
      }
    });
  }

  void finish(Admission admission, Inspection found) {
    ReadReply reply{.reply = std::move(found.reply)};
    if (found.outcome == StoreOutcome::Done && node_.state.is_current(generation_)) {
      reply.vote =
          acceptor_.vote(request_.keys, admission, generation_, true, node_.state.get().horizon);
      reply.keys = std::move(found.keys);
      // If this node suspects that its stored value is wrong, flag the reply, so that the
      // coordinator prefers another replica's value.
      if (node_.peers.defers(request_.keys.front())) {
        reply.defers = true;
      }
    } else if (found.outcome != StoreOutcome::Rejected) {
      reply.reply.clear();
    }
    respond_(&reply);
  }

  NodeContext& node_;
  Puller& puller_;
  Acceptor& acceptor_;
  Read request_;
  Respond<ReadReply> respond_;
  std::uint64_t generation_;
};

class PaxosFollower::PrepareOperation final : public LockedOperation {
 public:
  PrepareOperation(PaxosFollower& follower, Prepare request, Respond<PrepareReply> respond)
      : LockedOperation(follower.node_, follower.replica_, follower.acceptor_),
        request_(std::move(request)),
        respond_(std::move(respond)) {}

  void run() {
    node_.clock.observe(request_.ballot);
    const Detail content = request_.wants_metadata ? Detail::ForScrub : Detail::WithDigest;
    start(request_.keys, request_.wants_digests ? content : Detail::WithExpiry,
          request_.wants_digests ? Admission::Recovering : Admission::Pulled);
  }

 private:
  void proceed() override {
    const auto is_unversioned = [](const KeyState& state) {
      return state.version.is_zero() && state.is_present();
    };
    if (detail_ == Detail::ForScrub && std::ranges::any_of(states_, &KeyState::is_skipped)) {
      inspect(Detail::WithDigest);
      return;
    }
    // A replica that is still recovering its keys gives no Paxos promise. It still reports the
    // hashes of its values, because if replicas have different values with the same version, the
    // leader keeps the most common value.
    const bool is_witness = request_.wants_digests && !vote(true).is_granted();
    if (is_witness || !acceptor_.permits_ballot(request_.ballot, bound())) {
      finish(vote(false));
    } else if (detail_ < Detail::WithDigest && std::ranges::any_of(states_, is_unversioned)) {
      inspect(Detail::WithDigest);
    } else {
      // The promise must survive a restart before the leader learns of it.
      const Stamp rival = acceptor_.promise(keys_, states_, request_.ballot);
      node_.state.secure_promise(request_.ballot,
                                 [this, self = shared_from_this(), rival](bool is_safe) {
                                   finish(is_safe ? vote(true, rival) : Vote{});
                                 });
    }
  }

  void finish(const Vote& vote) {
    PrepareReply reply{.vote = vote, .keys = std::move(states_)};
    reply.metadata = request_.wants_metadata ? list_metadata(reply.keys) : std::nullopt;
    respond_(&reply);
    unlock();
  }

  void abstain() override { respond_(nullptr); }

  Prepare request_;
  Respond<PrepareReply> respond_;
};

class PaxosFollower::AcceptOperation final : public LockedOperation {
 public:
  AcceptOperation(PaxosFollower& follower, NodeId leader, Accept request,
                  Respond<AcceptReply> respond)
      : LockedOperation(follower.node_, follower.replica_, follower.acceptor_),
        puller_(follower.puller_),
        leader_(leader),
        request_(std::move(request)),
        respond_(std::move(respond)) {}

  void run() {
    node_.clock.observe(request_.version.stamp);
    const bool has_digest = std::ranges::any_of(
        request_.before, [](const KeyState& state) { return state.digest != 0; });
    start(request_.keys, has_digest ? Detail::WithDigest : Detail::WithExpiry,
          Admission::Recovering);
  }

 private:
  void proceed() override {
    const Stamp& ballot = request_.version.stamp;
    const bool is_wanted = !is_stored() && replica_.may_apply(keys_.front(), ballot);
    const auto is_from_rival = [&](const KeyState& state) { return state.version.stamp > ballot; };
    node_.counters.conflicts += std::ranges::any_of(states_, is_from_rival) ? 1U : 0U;
    if (is_wanted && can_replay()) {
      replay();
    } else if (is_wanted && acceptor_.permits_ballot(ballot, bound())) {
      pull();
    } else {
      finish();
    }
  }

  bool is_stored() const {
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      if (states_[i].version < request_.version || replica_.is_suspect(keys_[i])) {
        return false;
      }
    }
    return true;
  }

  /// Whether this follower can run the leader's commands instead of copying the keys. The commands
  /// give the leader's result only if they start from the leader's state, and no key expires
  /// meanwhile.
  bool can_replay() const {
    if (request_.is_overwrite) {
      return states_.front().version < request_.version;
    }
    const Expiry soon = node_.environment.unix_ms() + kExpiryMargin.count();
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      const KeyState& own = states_[i];
      const KeyState& theirs = request_.before[i];
      const bool has_same_version = own.version == theirs.version && own.version < request_.version;
      const bool has_same_content = own.is_present() == theirs.is_present() &&
                                    (theirs.digest == 0 || own.digest == theirs.digest);
      const bool expires_soon = own.expiry >= 0 && own.expiry < soon;
      if (!has_same_version || !has_same_content || expires_soon || replica_.is_suspect(keys_[i])) {
        return false;
      }
    }
    return true;
  }

  void replay() {
    // After the leader's commands, each key gets the expiry time that it has on the leader. If the
    // key has none there and none here, the command that would remove it is skipped.
    std::vector<Expiry> expiry = request_.is_overwrite ? std::vector<Expiry>() : request_.expiry;
    for (std::size_t i = 0; i < expiry.size(); ++i) {
      expiry[i] = expiry[i] == kPersistent && states_[i].expiry < 0 ? kAbsent : expiry[i];
    }
    replica_.write({.keys = keys_,
                    .version = request_.version,
                    .commands = request_.commands,
                    .is_overwrite = request_.is_overwrite,
                    .before = states_,
                    .set_expiry = expiry},
                   [this, self = shared_from_this()](Written&& written) { on_replayed(written); });
  }

  void on_replayed(const Written& written) {
    if (written.outcome == StoreOutcome::Failed) {
      unlock();
      abstain();
      return;
    }
    if (written.outcome == StoreOutcome::Done) {
      for (KeyState& state : states_) {
        state.version = request_.version;
      }
      if (request_.is_overwrite || has_same_effect(written)) {
        finish();
        return;
      }
      replica_.mark_suspect(keys_);
    }
    pull();
  }

  bool has_same_effect(const Written& written) const {
    for (std::size_t i = 0; i < written.replies.size(); ++i) {
      const std::uint64_t expected = request_.reply_hashes[i];
      if (expected != 0 && expected != reply_hash(written.replies[i])) {
        return false;
      }
    }
    return std::ranges::equal(written.was_present, request_.before, {}, {}, &KeyState::is_present);
  }

  /// Copies the keys from the leader. The keys stay locked, so later batches for them wait
  /// meanwhile.
  void pull() {
    std::vector<Record> wanted;
    wanted.reserve(keys_.size());
    for (const std::string& key : keys_) {
      wanted.push_back({key, request_.version});
    }
    if (!is_current()) {
      finish();
      return;
    }
    puller_.pull(leader_, std::move(wanted), {.cause = RepairCause::Write, .has_locks = true},
                 [this, self = shared_from_this()](PullResult&& result) {
                   for (std::size_t i = 0; i < states_.size(); ++i) {
                     states_[i].version = std::max(states_[i].version, result.versions[i]);
                   }
                   finish();
                 });
  }

  void finish() {
    const bool is_permitted = acceptor_.permits_ballot(request_.version.stamp, bound());
    AcceptReply reply{.is_stored = is_stored()};
    if (reply.is_stored || !is_permitted) {
      reply.vote = vote(is_permitted);
    }
    respond_(&reply);
    unlock();
  }

  void abstain() override { respond_(nullptr); }

  Puller& puller_;
  NodeId leader_;
  Accept request_;
  Respond<AcceptReply> respond_;
};

void PaxosFollower::serve(Put request, Respond<PutReply> respond) {
  std::make_shared<PutOperation>(*this, std::move(request), std::move(respond))->run();
}

void PaxosFollower::serve(Read request, Respond<ReadReply> respond) {
  std::make_shared<ReadOperation>(*this, std::move(request), std::move(respond))->run();
}

void PaxosFollower::serve(Prepare request, Respond<PrepareReply> respond) {
  std::make_shared<PrepareOperation>(*this, std::move(request), std::move(respond))->run();
}

void PaxosFollower::serve(NodeId leader, Accept request, Respond<AcceptReply> respond) {
  std::make_shared<AcceptOperation>(*this, leader, std::move(request), std::move(respond))->run();
}

}  // namespace kvferry::convergence
