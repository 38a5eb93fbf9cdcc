// Settlement: the work that a write leaves for later, so that it needs one entry and no lookup.
//
// A blind write counts its item as a new one, and makes the counts of the State provisional:
//
//   exact counts = provisional counts - the 'u' key in the tables - BlindWrites of the buffers
//
// Each flush of a write buffer brings the tables up to date in the same atomic file. It stores
// exact counts, removes the expiry keys of displaced items, and adds the version record of each
// item that carries a version. The tables alone are therefore always complete, as a backup needs.
//
// Threads: any.
#pragma once

#include <span>

#include "core/base/result.h"
#include "store/durable/engine/batch.h"
#include "store/durable/engine/snapshot.h"
#include "store/durable/layout.h"

namespace kvferry::durable {

/// Returns the state that `source` has committed.
base::Result<State> state_in(const Source& source, Reach reach);
/// Returns by how much the counts of `state` exceed the truth, for the blind writes in `layers`.
base::Result<Counts> displaced_in(const Layers& layers, const State& state, Reach reach);
/// Returns `state` with exact counts.
State settled(State state, const Counts& displaced) noexcept;

/// The Engine::TableCompleter of a database.
base::Result<void> complete_table(const Layers& layers, std::span<const Entry* const> entries,
                                  Batch& more);

}  // namespace kvferry::durable
