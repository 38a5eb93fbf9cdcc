#include "ring/engine/repair/local_replica.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "ring/engine/node.h"

namespace kvferry::convergence {

bool LocalReplica::owns(const std::string& key) const {
  return node_.layout().range_of(key).is_own;
}

bool LocalReplica::is_complete(const std::string& key) const {
  return node_.state.is_ready() &&
         node_.state.get().complete.contains(node_.layout().place_of(key));
}

void LocalReplica::admit(std::span<const std::string> keys, base::Callback<void(Admission)> done) {
  const Range* const range = node_.layout().common_range(keys);
  if (!node_.state.is_ready() || range == nullptr || !range->is_own) {
    done(Admission::None);
  } else if (std::ranges::all_of(keys, [&](const std::string& key) { return is_complete(key); })) {
    done(Admission::Complete);
  } else if (!node_.settings.has(Safeguard::NoVoteInRecovery)) {
    done(Admission::Pulled);
  } else {
    node_.recovery.pull_before_use(keys, [done = std::move(done)](bool is_pulled) mutable {
      done(is_pulled ? Admission::Pulled : Admission::Recovering);
    });
  }
}

Vote LocalReplica::vote(std::span<const std::string> keys, Admission admission,
                        std::uint64_t generation, bool is_granted, const Stamp& bound) {
  const Range* const range = node_.layout().common_range(keys);
  const auto is_fit = [&](const std::string& key) {
    return (admission == Admission::Pulled || is_complete(key)) &&
           (!is_suspect(key) || !node_.settings.has(Safeguard::NoVoteWhenSuspect));
  };
  if (admission < Admission::Pulled || !node_.state.is_current(generation) || range == nullptr ||
      !range->is_own || !std::ranges::all_of(keys, is_fit)) {
    return {.bound = bound};
  }
  return {.kind = is_granted ? Vote::Kind::Grants : Vote::Kind::Refuses,
          .view = node_.peers.view(*range),
          .bound = bound};
}

Stamp LocalReplica::bound(const std::string& key, const Version& version) const {
  Stamp bound = std::max(version.stamp, node_.state.floor());
  if (node_.settings.has(Safeguard::Horizon)) {
    bound = std::max(bound, node_.state.get().horizon);
  }
  const auto promise = promises_.find(key);
  return promise == promises_.end() ? bound : std::max(bound, promise->second.ballot);
}

Stamp LocalReplica::bound(std::span<const std::string> keys,
                          std::span<const KeyState> states) const {
  Stamp highest;
  for (std::size_t i = 0; i < states.size(); ++i) {
    highest = std::max(highest, bound(keys[i], states[i].version));
  }
  return highest;
}

bool LocalReplica::permits_ballot(const Stamp& ballot, const Stamp& bound) const {
  // A ballot that equals the horizon may be that of a tombstone which is about to be purged.
  const bool is_fresh =
      is_above_horizon(ballot) || !node_.settings.has(Safeguard::BallotAboveHorizon);
  return (ballot >= bound && is_fresh) || !node_.settings.has(Safeguard::VoteBound);
}

bool LocalReplica::is_above_horizon(const Stamp& stamp) const {
  const Stamp& horizon = node_.state.get().horizon;
  return stamp > horizon || horizon.is_zero() || !node_.settings.has(Safeguard::Horizon);
}

Stamp LocalReplica::promise(std::span<const std::string> keys, std::span<const KeyState> states,
                            const Stamp& ballot) {
  Stamp highest = node_.state.floor();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    Promise& promised = promises_[keys[i]];
    const Version& version = states[i].version;
    const Stamp accepted = version.count == 0 ? Stamp{} : version.stamp;
    Stamp rival;
    for (const Stamp& earlier : {accepted, promised.ballot, promised.rival}) {
      rival = earlier.origin == ballot.origin ? rival : std::max(rival, earlier);
    }
    promised = {.ballot = std::max(promised.ballot, ballot), .rival = rival};
    highest = std::max(highest, rival);
  }
  return highest;
}

void LocalReplica::mark_suspect(std::span<const std::string> keys) {
  suspects_.insert(keys.begin(), keys.end());
}

void LocalReplica::note_change(const std::string& key, const Version& before,
                               const Version& after) {
  node_.records.note(key, before, after);
  node_.puller.on_written(key, after);
  node_.logs.on_unordered_write(key);
  if (after.count != 0) {
    const auto promise = promises_.find(key);
    if (promise != promises_.end() && promise->second.ballot <= after.stamp) {
      promises_.erase(promise);
    }
  } else if (before.count != 0 && !after.is_zero()) {
    promises_.try_emplace(key, Promise{.ballot = before.stamp});
  }
  if (!suspects_.empty()) {
    suspects_.erase(key);
  }
  if (!unversioned_.empty() && !after.is_zero()) {
    unversioned_.erase(key);
  }
}

void LocalReplica::note_logged(std::string_view key, const Version& before, const Version& after) {
  node_.records.note(key, before, after);
  if (node_.puller.unrepairable_count() != 0) {
    node_.puller.on_written(std::string(key), after);
  }
}

bool LocalReplica::is_full() const {
  return node_.environment.now() < full_until_ || !node_.state.figures().write_refusal.empty();
}

void LocalReplica::note_full() {
  if (!is_full()) {
    node_.announce();
  }
  full_until_ = node_.environment.now() + kFullTime;
}

void LocalReplica::write(const Write& write, Store::Done<Written> done) {
  node_.store.write(write, [this, keys = write.keys, before = write.before, version = write.version,
                            done = std::move(done)](Written&& written) mutable {
    for (std::size_t i = 0; written.outcome == StoreOutcome::Done && i < keys.size(); ++i) {
      note_change(keys[i], before.empty() ? written.previous : before[i].version, version);
    }
    if (written.is_full) {
      note_full();
    }
    done(std::move(written));
  });
}

void LocalReplica::install(const std::string& key, const Version& before, const Item& item,
                           Store::Done<StoreOutcome> done) {
  node_.clock.observe(item.version.stamp);
  if (item.version.is_zero() && item.is_present()) {
    unversioned_.insert(key);
  }
  node_.store.install(key, item,
                      [this, key, before, after = item.version,
                       done = std::move(done)](StoreOutcome outcome) mutable {
                        if (outcome == StoreOutcome::Done) {
                          note_change(key, before, after);
                        } else if (outcome == StoreOutcome::Rejected) {
                          note_full();
                        }
                        done(StoreOutcome{outcome});
                      });
}

void LocalReplica::erase(const std::string& key, const Version& before,
                         Store::Done<StoreOutcome> done) {
  node_.store.erase(key, [this, key, before, done = std::move(done)](StoreOutcome outcome) mutable {
    if (outcome == StoreOutcome::Done) {
      note_change(key, before, {});
    }
    done(StoreOutcome{outcome});
  });
}

void LocalReplica::erase_if(const std::string& key,
                            base::Callback<bool(const KeyState&)> should_erase, StepDone done) {
  struct Erasure {
    std::string key;
    base::Callback<bool(const KeyState&)> should_erase;
    StepDone done;
    std::uint64_t generation;
  };
  const auto erasure = std::make_shared<Erasure>(
      Erasure{key, std::move(should_erase), std::move(done), node_.state.generation()});
  const auto finish = [this, erasure](StoreOutcome outcome) {
    locks_.release({&erasure->key, 1});
    erasure->done(outcome == StoreOutcome::Done);
  };
  const auto decide = [this, erasure, finish](Inspection&& found) {
    if (found.outcome != StoreOutcome::Done || !node_.state.is_current(erasure->generation)) {
      finish(StoreOutcome::Failed);
    } else if (erasure->should_erase(found.keys.front())) {
      erase(erasure->key, found.keys.front().version, finish);
    } else {
      finish(StoreOutcome::Done);
    }
  };
  locks_.acquire({&erasure->key, 1}, [this, erasure, decide] {
    node_.store.inspect({&erasure->key, 1}, Detail::WithExpiry, decide);
  });
}

void LocalReplica::tick() {
  const Stamp oldest = Stamp::at(node_.clock.next().unix_ms() - kPromiseAgeMax.count());
  std::erase_if(promises_, [&](const auto& promise) {
    const Stamp& ballot = promise.second.ballot;
    if (ballot < oldest) {
      node_.state.raise_floor(ballot);
    }
    return ballot < oldest;
  });
  if (suspects_.empty() || !node_.state.is_ready() || std::exchange(is_repairing_suspects_, true)) {
    return;
  }
  std::vector<Record> wanted;
  for (auto key = suspects_.begin(); key != suspects_.end() && wanted.size() < kRepairBatchMax;
       ++key) {
    wanted.push_back({.key = *key});
  }
  node_.puller.catch_up(std::move(wanted), node_.self(), RepairCause::Write,
                        [this](bool /*has_all*/) { is_repairing_suspects_ = false; });
}

}  // namespace kvferry::convergence
