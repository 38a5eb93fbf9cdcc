#include "ring/engine/paxos/preparation.h"

#include <algorithm>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "ring/engine/paxos/key_comparison.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

class Preparation : public std::enable_shared_from_this<Preparation> {
 public:
  Preparation(NodeContext& node, Puller& puller, const Range& range, Prepare request,
              base::Callback<void(Prepared&&)> done)
      : node_(node),
        puller_(puller),
        range_(range),
        request_(std::move(request)),
        done_(std::move(done)),
        states_(range.owners.size()),
        witnessed_(range.owners.size()) {
    if (request_.wants_digests) {
      for (const Owner& owner : range.owners) {
        incarnations_[owner.id] = node.peers.incarnation(owner.id);
      }
    }
  }

  void start(PrepareOptions options) {
    const Demand& demand = options.demand;
    needs_all_contents_ = request_.wants_digests && options.needs_all_contents;
    std::vector<Poll::StragglerWait>& straggler_wait = options.straggler_wait;
    std::vector<bool> is_asked(straggler_wait.size());
    for (std::size_t i = 0; i < straggler_wait.size(); ++i) {
      // Comparing content needs every replica that can answer, not only a quorum.
      if (request_.wants_digests) {
        straggler_wait[i] = std::max(straggler_wait[i], Poll::StragglerWait::Reply);
      }
      is_asked[i] = demand.includes(range_.owners[i].datacenter) ||
                    straggler_wait[i] > Poll::StragglerWait::None;
    }
    const auto poll = std::make_shared<Poll>(
        node_, range_, demand, std::move(straggler_wait),
        [self = shared_from_this()](bool has_quorum) { self->on_polled(has_quorum); });
    for (std::size_t i = 0; i < is_asked.size() && !poll->is_over(); ++i) {
      if (!is_asked[i]) {
        poll->record(i, {});
        continue;
      }
      // The lambda may capture `this`, because the poll's callback keeps this object alive until
      // the poll is over.
      node_.messenger.call(range_.owners[i].id, request_, [this, poll, i](PrepareReply* reply) {
        const bool is_sound =
            reply != nullptr && !poll->is_over() && reply->keys.size() == request_.keys.size();
        if (is_sound) {
          assign_metadata(reply->metadata, reply->keys);
        }
        if (is_sound && reply->vote.is_granted()) {
          states_[i] = std::move(reply->keys);
          note_rival(range_.owners[i], reply->vote.bound);
        } else if (is_sound) {
          witnessed_[i] = std::move(reply->keys);
        }
        poll->record(i, is_sound ? reply->vote : Vote{});
      });
    }
  }

 private:
  /// `rival` comes with `owner`'s promise, and is the highest earlier ballot that `owner` has seen
  /// for the keys from a different proposer. This keeps the highest such ballot among the replicas
  /// in this datacenter. A replica that does not track other proposers reports this prepare's own
  /// ballot, which is ignored.
  void note_rival(const Owner& owner, const Stamp& rival) {
    if (owner.datacenter == range_.local_datacenter() && rival != request_.ballot) {
      result_.rival = std::max(result_.rival, rival);
    }
  }

  /// Whether two states of a key count as equal.
  using Equality = bool (Preparation::*)(const KeyState&, const KeyState&) const;

  bool has_same_value(const KeyState& left, const KeyState& right) const {
    return left.version == right.version && left.is_present() == right.is_present() &&
           has_same_content(left, right, now_);
  }

  bool is_same(const KeyState& left, const KeyState& right) const {
    return has_same_value(left, right) &&
           (!request_.wants_metadata ||
            (has_same_expiry(left, right, now_) && has_same_metadata(left, right, now_)));
  }

  /// Returns the index of the promising replica with the best state of the key. The highest version
  /// wins. Ties go to a key that exists, then to the most common content, and then to the first
  /// rack.
  std::size_t best_owner(std::size_t key) const {
    const auto rank = [&](std::size_t owner) {
      const KeyState& state = states_[owner][key];
      return std::tuple(state.version, state.is_present(),
                        count_equal(key, state, &Preparation::has_same_value),
                        ~range_.owners[owner].rack);
    };
    std::size_t best = 0;
    for (std::size_t owner = 1; owner < states_.size(); ++owner) {
      best = !states_[owner].empty() && rank(owner) > rank(best) ? owner : best;
    }
    return request_.wants_metadata ? best_metadata_owner(key, best) : best;
  }

  /// Among the replicas that have the same value as `best`, returns one with the most common expiry
  /// time and metadata. Ties go to more deliveries, because a server's restart can only forget
  /// some, and then to later expiry times, which lose no data.
  std::size_t best_metadata_owner(std::size_t key, std::size_t best) const {
    const auto rank = [&](std::size_t owner) {
      const KeyState& state = states_[owner][key];
      const KeyMetadata& metadata = state.metadata;
      return std::tuple(metadata.kind != KeyMetadata::Kind::None,
                        count_equal(key, state, &Preparation::is_same),
                        metadata.kind == KeyMetadata::Kind::Hash ? ~metadata.count : metadata.count,
                        state.expiry == kPersistent, state.expiry, metadata.time_sum);
    };
    const KeyState& value = states_[best][key];
    for (std::size_t owner = 0; owner < states_.size(); ++owner) {
      const bool has_value = !states_[owner].empty() && has_same_value(states_[owner][key], value);
      best = has_value && rank(owner) > rank(best) ? owner : best;
    }
    return best;
  }

  std::size_t count_equal(std::size_t key, const KeyState& state, Equality equality) const {
    const auto is_equal = [&](const std::vector<KeyState>& other) {
      return !other.empty() && (this->*equality)(other[key], state);
    };
    return static_cast<std::size_t>(std::ranges::count_if(states_, is_equal) +
                                    std::ranges::count_if(witnessed_, is_equal));
  }

  /// Makes the followers copy a key that is about to get a new version, if their digests cannot
  /// show whether they have the state `base`. A leader whose server lacks the metadata must not be
  /// the source of such a copy.
  void plan_copy(std::size_t key, KeyState& base) {
    if (base.metadata.kind != states_.front()[key].metadata.kind || base.version.is_zero()) {
      return;
    }
    // The digest of a hash changes whenever one of its fields expires, so nothing can expect it.
    const bool has_expiring_fields =
        base.metadata.kind == KeyMetadata::Kind::Hash && base.metadata.count != 0;
    const auto has_other_metadata = [&](const std::vector<KeyState>& other) {
      return !other.empty() && !has_same_metadata(other[key], base, now_);
    };
    if (has_expiring_fields || std::ranges::any_of(states_, has_other_metadata)) {
      result_.needs_copy = true;
      base.digest = has_expiring_fields ? 0 : base.digest;
    }
  }

  /// Whether a connected replica has not answered, and its answer could make another value of the
  /// key more common among the replicas than `best`. Even a healthy replica may not answer, because
  /// it is briefly unavailable whenever the list of members changes.
  bool could_be_outvoted(std::size_t key, const KeyState& best) const {
    bool is_missing = false;
    for (std::size_t owner = 0; owner < states_.size(); ++owner) {
      const Peer* const peer = node_.peers.find(range_.owners[owner].id);
      const bool is_silent = states_[owner].empty() && witnessed_[owner].empty();
      const bool is_connected = peer != nullptr && peer->link == LinkState::Up;
      is_missing = is_missing || (is_silent && is_connected);
    }
    return is_missing && 2 * count_equal(key, best, &Preparation::is_same) <= states_.size();
  }

  void on_polled(bool has_quorum) {
    if (!has_quorum) {
      done_({});
      return;
    }
    now_ = node_.clock.unix_ms();
    for (std::size_t owner = 0; request_.wants_digests && owner < states_.size(); ++owner) {
      if (!states_[owner].empty()) {
        result_.promisers.push_back(range_.owners[owner].id);
      }
    }
    // The best state of a majority includes every acknowledged write, so the leader builds on it.
    std::map<NodeId, std::vector<std::size_t>> by_source;
    for (std::size_t key = 0; key < request_.keys.size(); ++key) {
      const bool may_pull = node_.settings.has(Safeguard::PullAfterPrepare);
      const std::size_t owner = may_pull ? best_owner(key) : 0;
      const KeyState& best = states_[owner][key];
      result_.base.push_back(best);
      // Whether the key must be written again under a new version, given the states that one
      // replica has reported (`other`). That holds if the replica has the same version as `best`
      // but another value, or has a value without any version. An unversioned value forces the
      // rewrite even if another replica has a versioned one, because that version may be on a
      // minority only, and may still be lost.
      const auto needs_version = [&](const std::vector<KeyState>& other) {
        if (other.empty()) {
          return false;
        }
        const bool has_other_content =
            other[key].version == best.version && !is_same(other[key], best);
        const bool is_unversioned = other[key].version.is_zero() && other[key].is_present();
        return has_other_content || is_unversioned;
      };
      if (std::ranges::any_of(states_, needs_version)) {
        // Check whether missing answers could change which value is the most common. This must
        // precede copying the chosen value to this replica, because the copy would add to that
        // value's count.
        if (needs_all_contents_ && could_be_outvoted(key, best)) {
          done_({.lacks_content = true});
          return;
        }
        result_.needs_version = true;
        plan_copy(key, result_.base.back());
      }
      if (!is_same(best, states_.front()[key])) {
        by_source[range_.owners[owner].id].push_back(key);
      }
    }
    const auto join = Join::start([this, self = shared_from_this()](bool has_all) {
      done_(has_all ? std::move(result_) : Prepared());
    });
    for (const auto& [source, keys] : by_source) {
      pull(source, keys, join->branch());
    }
    join->close();
  }

  void pull(NodeId source, const std::vector<std::size_t>& keys, StepDone done) {
    // Fail if the replica to copy from has lost data since its promise, because the value that the
    // leader has chosen may be gone.
    if (request_.wants_digests && incarnations_[source] != node_.peers.incarnation(source)) {
      done(false);
      return;
    }
    std::vector<Record> wanted;
    wanted.reserve(keys.size());
    for (const std::size_t key : keys) {
      wanted.push_back({request_.keys[key], result_.base[key].version});
    }
    const PullOptions options{
        .cause = RepairCause::Write, .trusts_wanted = true, .replaces_equal = true};
    puller_.pull(source, std::move(wanted), options,
                 [this, keys, done = std::move(done)](PullResult&& pulled) mutable {
                   // Check the copied versions, because the source may have lost a version since it
                   // promised.
                   bool has_all = pulled.is_settled;
                   for (std::size_t i = 0; i < keys.size(); ++i) {
                     KeyState& base = result_.base[keys[i]];
                     has_all = has_all && pulled.versions[i] >= base.version;
                     base = pulled.versions[i] == base.version
                                ? base
                                : KeyState{.version = pulled.versions[i]};
                   }
                   done(has_all || !node_.settings.has(Safeguard::VersionCheckAfterPull));
                 });
  }

  NodeContext& node_;
  Puller& puller_;
  const Range& range_;
  Prepare request_;
  base::Callback<void(Prepared&&)> done_;
  // The keys' states that each replica has reported, indexed like Range::owners. An element is
  // empty if the replica has not promised.
  std::vector<std::vector<KeyState>> states_;
  /// The keys' states on the replicas that have answered without a promise, indexed like
  /// Range::owners. If the promising replicas have different values, these states count toward
  /// which value is the most common.
  std::vector<std::vector<KeyState>> witnessed_;
  bool needs_all_contents_ = false;
  Expiry now_ = 0;  // The ring's clock when the last replica had answered.
  // Each replica's incarnation (an id that changes when its store loses data) at the start of the
  // prepare. The map is filled only if the request asks for hashes of the values.
  std::map<NodeId, Stamp> incarnations_;
  Prepared result_;
};

}  // namespace

void prepare(NodeContext& node, Puller& puller, const Range& range, PrepareOptions options,
             const Prepare& request, base::Callback<void(Prepared&&)> done) {
  ++node.counters.prepares;
  std::make_shared<Preparation>(node, puller, range, request, std::move(done))
      ->start(std::move(options));
}

}  // namespace kvferry::convergence
