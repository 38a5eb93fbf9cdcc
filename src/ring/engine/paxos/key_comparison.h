// Decides whether two replicas of a key are equal. The replicas are read at different moments and
// by different clocks, so the comparisons allow for whatever may have expired in between. `now` is
// a reading of the ring's clock from after both reads.
//
// Threads: Any thread may call these pure functions.
#pragma once

#include <chrono>
#include <span>

#include "core/base/clock.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

/// Expiry times count as equal if they differ by at most this much. memcached reports them only in
/// seconds, and a node corrects its server's clock only by whole seconds.
inline constexpr base::Millis kExpiryTolerance{5'000};
/// Expiry times further away than this count as equal, because each kind of store has its own
/// latest possible time.
inline constexpr base::Millis kExpiryHorizon = std::chrono::years(50);

/// Whether the key, or each field of a hash, may have expired on another replica.
bool may_have_vanished(const KeyState& state, Expiry now);

/// The next three functions compare two keys that exist.
bool has_same_content(const KeyState& left, const KeyState& right, Expiry now);
bool has_same_expiry(const KeyState& left, const KeyState& right, Expiry now);
/// Compares the consumer groups of streams, and the expiry times of hash fields. The result is true
/// if one of the stores has reported no metadata.
bool has_same_metadata(const KeyState& left, const KeyState& right, Expiry now);

MetadataList list_metadata(std::span<const KeyState> keys);
/// Replaces the metadata of all `keys` with what `list` has for them.
void assign_metadata(const MetadataList& list, std::span<KeyState> keys);

}  // namespace kvferry::convergence
