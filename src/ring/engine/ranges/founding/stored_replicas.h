// The rules by which a node's LogState changes: joining a log, ending one, and promises.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "ring/log/entry.h"
#include "ring/model/log_state.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

/// A damaged hard state is that of a replica that has lost its data.
log::HardState parse_hard_state(std::string_view bytes);

/// Takes in the hard states that a store has found when it opened.
void load_hard_states(LogState& state, std::span<const StoredHardState> hard_states);

/// A store that has restarted from its files may have forgotten votes and entries, so its replicas
/// end. Its data is still exactly that of some position, which their stored replicas remember.
void remember_positions(LogState& state, std::vector<StoredReplica> reloaded,
                        std::span<const StoredHardState> hard_states);
/// Such a stored replica has no slot, and the standing Lost with a position. It counts for no vote.
bool is_remembered(const StoredReplica& stored);

/// Whether `history`, of the log with `ballot`, lacks an entry that one of `replicas` knows to be
/// committed at some of `places`.
bool lacks_commit(const log::History& history, const Stamp& ballot, const PlaceSet& places,
                  std::span<const StoredReplica> replicas);
/// Whether the replicas of either node lack an entry that the other one knows to be committed.
bool are_forked(std::span<const StoredReplica> one, std::span<const StoredReplica> other);

/// Returns the highest ballot of a promise at any of `places`.
Stamp promise_at(const LogState& state, const PlaceSet& places);
/// `ballot` must be at least promise_at().
void raise_promise(LogState& state, const PlaceSet& places, const Stamp& ballot);

/// Whether the node has neither joined this log before nor promised to stay out of it.
bool may_join(const LogState& state, const LogConfig& config, const PlaceSet& places);
/// Replaces the stored replicas at `places`, whose replicas must have ended, by one of the new log.
/// With the log's `history`, the new replica keeps the committed position of the earlier ones. An
/// heir begins with `flush`.
void join_log(LogState& state, NodeId self, StoredReplica stored,
              std::optional<log::History> history = std::nullopt, bool is_newcomer = false,
              log::PendingFlush flush = {});
/// Returns the log::HardState::flush of the stored replicas at `places`.
log::PendingFlush pending_flush_at(const LogState& state, const PlaceSet& places);

/// Declares that the data at `places`, whose replicas must have ended, is about to change.
/// An exact copy keeps a remembered position, because the data has that position's committed
/// entries at every stage of it. Without the position, an interrupted copy would force a merge of
/// keys.
void mark_inexact(LogState& state, const PlaceSet& places, bool is_exact_copy = false);
void drop_replicas(LogState& state, const PlaceSet& places);

}  // namespace kvferry::convergence
