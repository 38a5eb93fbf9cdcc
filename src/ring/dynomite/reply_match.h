// Decides whether the replies of two replicas count as the same vote.
//
// Most replies are compared byte by byte. Others differ even between equal replicas, because they
// depend on the order of a hash table, on a clock or on chance. Their comparison ignores only the
// part that may differ.
//
// Lifetime:  views are those of the replies.
// Threads:   pure functions. They may allocate when the bytes differ.
#pragma once

#include <chrono>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command_traits.h"

namespace kvferry::ring {

/// Each replica counts an expiry from the moment when it receives the write, by its own clock.
/// Expiry times that lie no further apart than this are taken to come from the same write.
inline constexpr std::chrono::seconds kExpiryTolerance{5};

using redis::ReplyMatch;

/// Returns whether two complete replies are equal under the comparison that `match` selects.
bool are_alike(ReplyMatch match, std::string_view left, std::string_view right);

/// Writes to `out` an array in which each element is the one that at least `votes` of `replies`
/// have at that index. Returns false if an index has no such element, or if the replies are not
/// arrays of equal length.
/// Success replaces the contents of `out`. After a failure they are unspecified.
bool reconcile_elements(std::span<const std::string_view> replies, std::size_t votes,
                        std::string& out);

}  // namespace kvferry::ring
