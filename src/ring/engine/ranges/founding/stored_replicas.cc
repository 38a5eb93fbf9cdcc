#include "ring/engine/ranges/founding/stored_replicas.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/base/check.h"
#include "ring/model/audit.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {

namespace {

bool is_earlier_hard_state(const log::HardState& left, const log::HardState& right) {
  return std::tie(left.position, left.term) < std::tie(right.position, right.term);
}

template <typename Holder>
void take_places(std::vector<Holder>& holders, const PlaceSet& places) {
  for (Holder& holder : holders) {
    holder.places = holder.places.without(places);
  }
  std::erase_if(holders, [](const Holder& holder) { return holder.places.empty(); });
}

/// Returns the replica's term history and commit position. Returns nothing if its store is known to
/// have lost data, because the store may then lack the entries that it recorded as committed.
std::optional<log::Provenance> provenance_of(const StoredReplica& stored) {
  log::HardState hard_state = parse_hard_state(stored.hard_state);
  return hard_state.data_state == log::DataState::Lost ? std::nullopt
                                                       : std::move(hard_state.provenance);
}

log::Span committed_at(const LogState& state, const PlaceSet& places) {
  log::Span latest;
  for (const StoredReplica& stored : state.replicas) {
    const std::optional<log::Provenance> provenance = provenance_of(stored);
    if (provenance && stored.places.overlaps(places)) {
      latest = std::max(latest, provenance->committed);
    }
  }
  return latest;
}

/// Whether the replica `later` belongs to a newer log than the replica `stored`, and that log began
/// without a list of the terms that led to its data, as after `kvferry ring force`. Such a log may
/// lack committed entries on purpose. Every replica must follow it, and no node may treat it as
/// diverged and replace it.
bool overrules(const StoredReplica& later, const StoredReplica& stored) {
  const std::optional<log::Provenance> provenance = provenance_of(later);
  return later.config.ballot > stored.config.ballot && provenance &&
         !provenance->history.is_known();
}

bool lack_commit_of(std::span<const StoredReplica> replicas, std::span<const StoredReplica> other) {
  return std::ranges::any_of(replicas, [other](const StoredReplica& stored) {
    const std::optional<log::Provenance> provenance = provenance_of(stored);
    return provenance && std::ranges::any_of(other, [&](const StoredReplica& one) {
             return !overrules(one, stored) &&
                    lacks_commit(provenance->history, stored.config.ballot, stored.places,
                                 {&one, 1});
           });
  });
}

}  // namespace

log::HardState parse_hard_state(std::string_view bytes) {
  log::HardState hard_state;
  return decode(bytes, hard_state) && hard_state.is_well_formed() ? hard_state : log::HardState{};
}

/// A store that is a pool of servers saves a log's hard state (term, vote and position) on each
/// server. If the saved positions differ, the last store operation has reached only some servers.
/// The replica has never acknowledged that operation, so it takes the lowest position. Its data is
/// a mixture of both positions, so it must also resynchronize its keys from the leader.
void load_hard_states(LogState& state, std::span<const StoredHardState> hard_states) {
  for (StoredReplica& stored : state.replicas) {
    std::optional<log::HardState> found;
    for (const auto& [slot, bytes] : hard_states) {
      if (slot != stored.slot) {
        continue;
      }
      log::HardState hard_state = parse_hard_state(bytes.empty() ? stored.hard_state : bytes);
      if (found) {
        const log::DataState least = hard_state.position == found->position
                                         ? log::DataState::Current
                                         : log::DataState::Copying;
        const log::DataState data_state =
            std::max({least, hard_state.data_state, found->data_state});
        hard_state = std::min(hard_state, *found, is_earlier_hard_state);
        hard_state.data_state = data_state;
      }
      found = std::move(hard_state);
    }
    if (found) {
      stored.hard_state = encode(*found);
    }
  }
}

void remember_positions(LogState& state, std::vector<StoredReplica> reloaded,
                        std::span<const StoredHardState> hard_states) {
  LogState earlier{.replicas = std::move(reloaded)};
  load_hard_states(earlier, hard_states);
  for (StoredReplica& stored : earlier.replicas) {
    log::HardState hard_state = parse_hard_state(stored.hard_state);
    const bool is_exact = hard_state.data_state == log::DataState::Current || is_remembered(stored);
    hard_state.data_state = log::DataState::Lost;
    stored.hard_state = encode(hard_state);
    stored.slot = 0;
    if (is_exact && is_remembered(stored)) {
      state.replicas.push_back(std::move(stored));
    }
  }
}

bool is_remembered(const StoredReplica& stored) {
  if (stored.slot != 0) {
    return false;
  }
  const log::HardState hard_state = parse_hard_state(stored.hard_state);
  return hard_state.data_state == log::DataState::Lost && hard_state.position != log::Position{};
}

bool lacks_commit(const log::History& history, const Stamp& ballot, const PlaceSet& places,
                  std::span<const StoredReplica> replicas) {
  return std::ranges::any_of(replicas, [&](const StoredReplica& stored) {
    const std::optional<log::Provenance> provenance = provenance_of(stored);
    return provenance && stored.places.overlaps(places) &&
           history.refutes(provenance->committed, ballot);
  });
}

bool are_forked(std::span<const StoredReplica> one, std::span<const StoredReplica> other) {
  return lack_commit_of(one, other) || lack_commit_of(other, one);
}

Stamp promise_at(const LogState& state, const PlaceSet& places) {
  Stamp highest;
  for (const Promise& promise : state.promises) {
    highest =
        promise.ballot > highest && promise.places.overlaps(places) ? promise.ballot : highest;
  }
  return highest;
}

void raise_promise(LogState& state, const PlaceSet& places, const Stamp& ballot) {
  KVF_AUDIT(ballot >= promise_at(state, places));
  take_places(state.promises, places);
  state.promises.push_back({ballot, places});
}

bool may_join(const LogState& state, const LogConfig& config, const PlaceSet& places) {
  return !config.ballot.is_zero() &&
         std::ranges::none_of(state.replicas,
                              [&](const StoredReplica& one) {
                                return one.config.ballot == config.ballot && !is_remembered(one);
                              }) &&
         config.ballot >= promise_at(state, places);
}

/// A voter must start as DataState::Lost, and so may not vote yet, if it may have joined this log
/// before and then lost its data, including its vote. Such a loss erases the whole LogState, so
/// there was none if `state` still has the node's promise to this log's creator, or an intact
/// replica of an earlier log. Nor was there one if the node is new to the ring, and its store has
/// lost nothing since it was added (`is_newcomer`).
void join_log(LogState& state, NodeId self, StoredReplica stored,
              std::optional<log::History> history, bool is_newcomer, log::PendingFlush flush) {
  const LogConfig& config = stored.config;
  // The node has promised to take no part in logs older than some timestamp (ballot), and must
  // never join such a log.
  KVF_CHECK(config.ballot >= promise_at(state, stored.places));
  KVF_AUDIT(may_join(state, config, stored.places));
  const bool has_promised = promise_at(state, stored.places) == config.ballot;
  const bool is_intact = std::ranges::any_of(state.replicas, [&](const StoredReplica& earlier) {
    return earlier.places.overlaps(stored.places) &&
           parse_hard_state(earlier.hard_state).data_state < log::DataState::Emptied;
  });
  log::HardState hard_state{.time = config.ballot.time};
  if (has_promised && std::ranges::count(config.heirs, self) != 0) {
    hard_state.data_state = log::DataState::Current;
    // `flush` is a FLUSHALL or FLUSHDB that the previous log may have committed without erasing the
    // keys yet. The new log inherits it, and so delays all requests until the keys are erased.
    hard_state.flush = flush;
  } else if (has_promised || is_intact || is_newcomer) {
    hard_state.data_state = log::DataState::Copying;
  } else if (std::ranges::count(config.voters, self) == 0) {
    hard_state.data_state = log::DataState::Emptied;
  }
  if (history) {
    hard_state.provenance = {std::move(*history), committed_at(state, stored.places)};
  }
  stored.hard_state = encode(hard_state);
  raise_promise(state, stored.places, config.ballot);
  take_places(state.replicas, stored.places);
  state.replicas.push_back(std::move(stored));
}

log::PendingFlush pending_flush_at(const LogState& state, const PlaceSet& places) {
  log::PendingFlush flush;
  for (const StoredReplica& stored : state.replicas) {
    if (stored.places.overlaps(places)) {
      flush = std::max(flush, parse_hard_state(stored.hard_state).flush);
    }
  }
  return flush;
}

void mark_inexact(LogState& state, const PlaceSet& places, bool is_exact_copy) {
  std::vector<StoredReplica> parts;
  for (const StoredReplica& stored : state.replicas) {
    if (stored.places.overlaps(places) && (is_exact_copy || !is_remembered(stored))) {
      log::HardState hard_state = parse_hard_state(stored.hard_state);
      hard_state.data_state = std::max(hard_state.data_state, log::DataState::Copying);
      parts.push_back({.config = stored.config,
                       .places = stored.places.intersection(places),
                       .hard_state = encode(hard_state)});
    }
  }
  take_places(state.replicas, places);
  state.replicas.insert(state.replicas.end(), parts.begin(), parts.end());
}

void drop_replicas(LogState& state, const PlaceSet& places) {
  take_places(state.replicas, places);
  // The node has just forgotten its votes in the dropped logs, so it must never join them again. It
  // therefore raises the lowest log timestamp (ballot) that it accepts above theirs.
  const Stamp promise = promise_at(state, places);
  raise_promise(state, places, {.time = promise.time + 1});
}

}  // namespace kvferry::convergence
