#include "ring/engine/paxos/acceptor.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

Acceptor::Acceptor(NodeContext& node, const LocalReplica& replica, Recovery& recovery)
    : node_(node), replica_(replica), recovery_(recovery) {}

void Acceptor::admit(std::span<const std::string> keys, base::Callback<void(Admission)> done) {
  const Range* const range = node_.layout().common_range(keys);
  node_.clock_watch.check();
  const bool has_store = node_.state.is_ready() && !node_.state.is_withdrawn();
  if (!has_store || range == nullptr || !range->is_own) {
    done(Admission::None);
  } else if (std::ranges::all_of(
                 keys, [&](const std::string& key) { return replica_.is_complete(key); })) {
    done(Admission::Complete);
  } else if (!node_.settings.has(Safeguard::NoVoteInRecovery)) {
    done(Admission::Pulled);
  } else {
    recovery_.pull_before_use(keys, [done = std::move(done)](bool is_pulled) mutable {
      done(is_pulled ? Admission::Pulled : Admission::Recovering);
    });
  }
}

/// A majority is safe only if each of its members still has the writes of the key that it has
/// acknowledged. A replica therefore abstains if it has lost data or distrusts its data, even if
/// the loss or the distrust began after admit() had let the operation in.
Vote Acceptor::vote(std::span<const std::string> keys, Admission admission,
                    std::uint64_t generation, bool is_granted, const Stamp& bound) {
  node_.clock_watch.check();
  const Range* const range = node_.layout().common_range(keys);
  const auto is_fit = [&](const std::string& key) {
    return (admission == Admission::Pulled || replica_.is_complete(key)) &&
           (!replica_.is_suspect(key) || !node_.settings.has(Safeguard::NoVoteWhenSuspect));
  };
  const bool is_admitted = admission >= Admission::Pulled && node_.state.is_current(generation) &&
                           !node_.state.is_withdrawn();
  const bool is_owner = range != nullptr && range->is_own;
  if (!is_admitted || !is_owner || !std::ranges::all_of(keys, is_fit)) {
    return {.bound = bound};
  }
  return {.kind = is_granted ? Vote::Kind::Grants : Vote::Kind::Refuses,
          .view = node_.peers.view(*range),
          .bound = bound};
}

/// The result is at least every ballot that this replica has promised for the key. Two limits for
/// all keys cover what the replica no longer remembers for single keys: floor() is at least every
/// forgotten promise, and `horizon` is at least the timestamp of every purged tombstone.
Stamp Acceptor::bound(const std::string& key, const Version& version) const {
  const Stamp flushed{.time = node_.known_flushes.time_of(database_of(key))};
  Stamp bound = std::max({version.stamp, node_.state.floor(), flushed});
  if (node_.settings.has(Safeguard::Horizon)) {
    bound = std::max(bound, node_.state.get().horizon);
  }
  const auto promise = promises_.find(key);
  return promise == promises_.end() ? bound : std::max(bound, promise->second.ballot);
}

Stamp Acceptor::bound(std::span<const std::string> keys, std::span<const KeyState> states) const {
  KVF_AUDIT(states.empty() || states.size() == keys.size());
  Stamp highest;
  for (std::size_t i = 0; i < states.size(); ++i) {
    highest = std::max(highest, bound(keys[i], states[i].version));
  }
  return highest;
}

bool Acceptor::permits_ballot(const Stamp& ballot, const Stamp& bound) const {
  // The ballot must be strictly above the horizon, the stamp up to which tombstones may be purged.
  // A ballot that equals the horizon may belong to a tombstone that is about to be purged.
  const bool is_fresh =
      replica_.is_above_horizon(ballot) || !node_.settings.has(Safeguard::BallotAboveHorizon);
  return (ballot >= bound && is_fresh) || !node_.settings.has(Safeguard::VoteBound);
}

Stamp Acceptor::promise(std::span<const std::string> keys, std::span<const KeyState> states,
                        const Stamp& ballot) {
  // Paxos forbids a promise below an earlier promise, because a leader may already rely on the
  // earlier one.
  KVF_CHECK(keys.size() == states.size() && permits_ballot(ballot, bound(keys, states)));
  Stamp highest = node_.state.floor();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    KeyPromise& promised = promises_[keys[i]];
    const Version& version = states[i].version;
    const Stamp accepted = version.count == 0 ? Stamp{} : version.stamp;
    Stamp rival;
    for (const Stamp& earlier : {accepted, promised.ballot, promised.rival}) {
      rival = earlier.origin == ballot.origin ? rival : std::max(rival, earlier);
    }
    promised = {.ballot = std::max(promised.ballot, ballot), .rival = rival};
    KVF_AUDIT(bound(keys[i], version) >= ballot);
    highest = std::max(highest, rival);
  }
  return highest;
}

void Acceptor::on_written(const std::string& key, const Version& before, const Version& after) {
  if (after.count != 0) {
    const auto promise = promises_.find(key);
    if (promise != promises_.end() && promise->second.ballot <= after.stamp) {
      promises_.erase(promise);
    }
  } else if (before.count != 0 && !after.is_zero()) {
    promises_.try_emplace(key, KeyPromise{.ballot = before.stamp});
  }
}

/// Before it forgets a key's promise, the replica raises its floor, the lowest ballot that it
/// accepts for any key, to the promised ballot. It thus still refuses everything that it has
/// promised to refuse.
void Acceptor::tick() {
  const Stamp oldest = Stamp::at(node_.clock.next().unix_ms() - kPromiseAgeMax.count());
  std::erase_if(promises_, [&](const auto& promise) {
    const Stamp& ballot = promise.second.ballot;
    if (ballot < oldest) {
      node_.state.raise_floor(ballot);
    }
    return ballot < oldest;
  });
}

}  // namespace kvferry::convergence
